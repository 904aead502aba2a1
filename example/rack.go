package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"unbounded-cloud.io/hostformat/provider"
)

// Rack installs hosts through an inventory. The inventory keeps the key and the fence of the
// last installation with each host, and a request that starts an installation contains
// both. Therefore, the record and the installation are one step.
type Rack struct{ URL, Token string }

var _ provider.Checker = Rack{}

// host is a host as the inventory returns it.
type host struct {
	ID    string `json:"id"`
	State string `json:"state"` // installed, installing, failed or off
	Key   string `json:"key"`
	Fence int64  `json:"fence"`
	etag  string // of this state
}

// Check returns why the host cannot be installed.
func (r Rack) Check(ctx context.Context, to provider.Replacement) error {
	_, err := r.find(ctx, to)
	return err
}

// Replace starts the installation, unless the host has changed since it was read.
func (r Rack) Replace(ctx context.Context, to provider.Replacement) (string, error) {
	h, err := r.find(ctx, to)
	if err == nil && h.Key != to.Key {
		body, _ := json.Marshal(map[string]any{"key": to.Key, "fence": to.Fence, "image": to.Image, "userData": to.UserData})
		_, err = r.send(ctx, http.MethodPost, to.ProviderID, h.etag, body)
	}
	return to.ProviderID + " " + to.Key, err
}

// find reads a host. It returns an error if the host cannot be installed now.
func (r Rack) find(ctx context.Context, to provider.Replacement) (host, error) {
	h, err := r.send(ctx, http.MethodGet, to.ProviderID, "", nil)
	switch {
	case err != nil:
		return h, err
	case h.ID != to.ProviderID: // the inventory ignores the case
		return h, provider.Permanent(fmt.Errorf("the providerID %q must be %q; correct the Machine", to.ProviderID, h.ID))
	case h.Key == to.Key:
		return h, nil // accepted before
	case h.Fence >= to.Fence:
		return h, provider.Permanent(fmt.Errorf("a later operation has replaced host %s", h.ID))
	case h.State == "installing" || h.State == "off":
		return h, fmt.Errorf("host %s is %s; it can be replaced when it is installed and on", h.ID, h.State)
	}
	return h, nil
}

// Poll reports the state of the host.
func (r Rack) Poll(ctx context.Context, operationID string) (provider.Progress, error) {
	id, key, _ := strings.Cut(operationID, " ")
	h, err := r.send(ctx, http.MethodGet, id, "", nil)
	switch {
	case err != nil:
		return provider.Progress{}, err
	case h.Key != key:
		return provider.Progress{State: provider.Failed, Message: "another operation has replaced the host"}, nil
	case h.State == "installed":
		return provider.Progress{State: provider.Succeeded}, nil
	case h.State == "failed":
		return provider.Progress{State: provider.Failed, Message: "the image could not be installed"}, nil
	}
	return provider.Progress{State: provider.Running, Message: "the host is " + h.State}, nil
}

// send sends a request about a host. The inventory refuses it if the host no longer has the
// given ETag.
func (r Rack) send(ctx context.Context, method, id, etag string, body []byte) (h host, err error) {
	request, err := http.NewRequestWithContext(ctx, method, r.URL+"/hosts/"+url.PathEscape(id), bytes.NewReader(body))
	if err != nil {
		return h, err
	}
	request.Header.Set("Authorization", "Bearer "+r.Token)
	request.Header.Set("If-Match", etag)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return h, err // tried again
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		h.etag = response.Header.Get("ETag")
		return h, json.NewDecoder(response.Body).Decode(&h)
	case http.StatusNotFound:
		return h, provider.Permanent(fmt.Errorf("the inventory has no host %q; correct spec.host.external.providerID of the Machine", id))
	case http.StatusPreconditionFailed:
		return h, errors.New("the host has changed since it was read")
	}
	return h, fmt.Errorf("the inventory answers %s", response.Status)
}
