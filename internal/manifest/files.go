// Package manifest reads objects with all their fields from files and clusters, and checks them.
//
// The resource builder of cli-runtime does not fit: it fails on the other files that repositories
// keep next to manifests, and its errors contain whole files.
package manifest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"

	"unbounded-cloud.io/hostformat/internal/textfile"
)

const maxFileMiB = 64

// Files say where manifests are, as the flags -f, -R and -k of kubectl do.
type Files struct {
	// Names are files, folders, patterns, URLs, or "-" for Stdin.
	Names          []string
	Recursive      bool
	Kustomizations []string
	Stdin          io.Reader
}

// Read returns the Kubernetes objects of all groups. The error joins those of all files that
// cannot be read. To find no object is an error, too: whatever writes them may have failed.
func (f Files) Read(ctx context.Context) ([]Object, error) {
	r := &reader{}
	for _, name := range f.Names {
		switch {
		case name == "-":
			r.fail("STDIN", r.stream("STDIN", f.Stdin, true))
		case strings.HasPrefix(name, "http://"), strings.HasPrefix(name, "https://"):
			r.fail(name, r.download(ctx, name))
		default:
			for _, path := range expand(name) {
				r.fail(path, r.path(path, f.Recursive))
			}
		}
	}
	for _, folder := range f.Kustomizations {
		r.fail(folder, r.kustomize(folder))
	}
	if len(r.objects)+len(r.errs) == 0 {
		return nil, errors.New("no Kubernetes objects were found; -f reads the *.yaml, *.yml and *.json of a folder, and with -R those of its subfolders")
	}
	return r.objects, errors.Join(r.errs...)
}

// expand returns the paths that match a pattern, or the name itself.
func expand(name string) []string {
	if _, err := os.Stat(name); err != nil {
		if matches, _ := filepath.Glob(name); matches != nil {
			return matches
		}
	}
	return []string{name}
}

// reader collects objects and errors.
type reader struct {
	objects []Object
	errs    []error
}

func (r *reader) fail(source string, err error) {
	if ofPath, ok := errors.AsType[*fs.PathError](err); ok && ofPath.Path == source {
		err = ofPath.Err
	}
	if err != nil {
		r.errs = append(r.errs, fmt.Errorf("%s: %w", source, err))
	}
}

func (r *reader) path(path string, recursive bool) error {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return r.file(path, true)
	}
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		switch inner := filepath.Join(path, entry.Name()); {
		case entry.IsDir() && recursive:
			r.fail(inner, r.path(inner, true))
		case !entry.IsDir() && slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(inner))):
			r.fail(inner, r.file(inner, false))
		}
	}
	return err
}

func (r *reader) file(path string, named bool) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	return r.stream(path, file, named)
}

func (r *reader) download(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("the server answered %s", response.Status)
	}
	return r.stream(url, response.Body, true)
}

func (r *reader) kustomize(folder string) error {
	built, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(filesys.MakeFsOnDisk(), folder)
	if err != nil {
		return err
	}
	text, err := built.AsYaml()
	if err != nil {
		return err
	}
	return r.stream(folder, bytes.NewReader(text), true)
}

// helmAction marks a file that can turn into any object, although it names no kind.
var helmAction = regexp.MustCompile(`\{\{[^}]*(\.Values|\.Release|\.Chart|\binclude)\b`)

// stream reads one file. If the user has not named it, it may be anything.
func (r *reader) stream(source string, in io.Reader, named bool) error {
	text, err := textfile.Read(in, maxFileMiB)
	if err != nil {
		return err
	}
	if named && len(bytes.TrimSpace(text)) == 0 {
		return errors.New("it is empty, so there are no objects to read")
	}
	objects, err := parse(source, text)
	r.objects = append(r.objects, objects...)
	if err != nil && helmAction.Match(text) {
		return fmt.Errorf("%w; it looks like a Helm template: check the output of helm template instead", err)
	}
	if named || looksLikeManifest(text) {
		return err
	}
	return nil
}
