package kind

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// docker calls the Docker Engine API. With docker's own client, each program that imports
// hostformat would depend on its modules.
type docker struct{ client *http.Client }

var (
	errNotFound = errors.New("not found")
	errInvalid  = errors.New("invalid request")
)

func newDocker(socket string) docker {
	return docker{&http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
	}}}
}

// details is what docker knows about one container.
type details struct {
	Name  string
	State struct {
		Running   bool
		StartedAt time.Time
	}
	Config     config
	HostConfig json.RawMessage
}

// config is what kind sets for a container. The rest, such as the entrypoint, comes from the image.
type config struct {
	Image, Hostname       string
	Tty                   bool
	Env                   []string
	Labels                map[string]string
	Volumes, ExposedPorts map[string]struct{}
}

// list returns the containers with a label, whether they run or not.
func (d docker) list(ctx context.Context, label string) (containers []container, err error) {
	filters := url.QueryEscape(fmt.Sprintf(`{"label":[%q]}`, label))
	err = d.decode(ctx, http.MethodGet, "/containers/json?all=true&filters="+filters, nil, &containers)
	return containers, err
}

func (d docker) inspect(ctx context.Context, id string) (c details, err error) {
	err = d.decode(ctx, http.MethodGet, "/containers/"+url.PathEscape(id)+"/json", nil, &c)
	return c, err
}

func (d docker) findImage(ctx context.Context, image string) error {
	_, err := d.send(ctx, http.MethodGet, "/images/"+url.PathEscape(image)+"/json", nil)
	return err
}

// clone creates a container with the settings of another one, but none of its data, and returns
// its ID. An empty image means that of the other container.
func (d docker) clone(ctx context.Context, id, name, image string, labels map[string]string) (string, error) {
	c, err := d.inspect(ctx, id)
	if err != nil {
		return "", err
	}
	c.Config.Image = cmp.Or(image, c.Config.Image)
	maps.Copy(c.Config.Labels, labels)
	body, err := json.Marshal(struct {
		config
		HostConfig json.RawMessage
	}{c.Config, c.HostConfig})
	if err != nil {
		return "", err
	}
	var created struct{ ID string }
	err = d.decode(ctx, http.MethodPost, "/containers/create?name="+url.QueryEscape(name), body, &created)
	return created.ID, err
}

// remove kills and removes a container with its volumes, unless it is gone.
func (d docker) remove(ctx context.Context, id string) error {
	_, err := d.send(ctx, http.MethodDelete, "/containers/"+id+"?force=true&v=true", nil)
	if errors.Is(err, errNotFound) {
		return nil
	}
	return err
}

func (d docker) rename(ctx context.Context, id, name string) error {
	_, err := d.send(ctx, http.MethodPost, "/containers/"+id+"/rename?name="+url.QueryEscape(name), nil)
	return err
}

func (d docker) start(ctx context.Context, id string) error {
	_, err := d.send(ctx, http.MethodPost, "/containers/"+id+"/start", nil)
	return err
}

// writeFiles writes files that only root can read.
func (d docker) writeFiles(ctx context.Context, id string, files map[string][]byte) error {
	var body bytes.Buffer
	archive := tar.NewWriter(&body)
	for path, content := range files {
		if err := archive.WriteHeader(&tar.Header{Name: strings.TrimPrefix(path, "/"), Mode: 0o600, Size: int64(len(content))}); err != nil {
			return err
		}
		if _, err := archive.Write(content); err != nil {
			return err
		}
	}
	if err := archive.Close(); err != nil {
		return err
	}
	_, err := d.send(ctx, http.MethodPut, "/containers/"+id+"/archive?path=/", body.Bytes())
	return err
}

func (d docker) readFile(ctx context.Context, id, path string) ([]byte, error) {
	answer, err := d.send(ctx, http.MethodGet, "/containers/"+id+"/archive?path="+url.QueryEscape(path), nil)
	if err != nil {
		return nil, err
	}
	archive := tar.NewReader(bytes.NewReader(answer))
	if _, err := archive.Next(); err != nil {
		return nil, err
	}
	return io.ReadAll(archive)
}

func (d docker) decode(ctx context.Context, method, path string, body []byte, into any) error {
	answer, err := d.send(ctx, method, path, body)
	if err != nil {
		return err
	}
	return json.Unmarshal(answer, into)
}

func (d docker) send(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if method == http.MethodPost {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := d.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode < http.StatusBadRequest {
		return answer, err
	}
	var failure struct{ Message string }
	_ = json.Unmarshal(answer, &failure) // otherwise, the status has to do
	switch response.StatusCode {
	case http.StatusNotFound:
		err = errNotFound
	case http.StatusBadRequest:
		err = errInvalid
	default:
		err = errors.New(response.Status)
	}
	return nil, fmt.Errorf("docker: %w: %s", err, failure.Message)
}
