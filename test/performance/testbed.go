package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-logr/logr"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/webhook"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/certs"
	"unbounded-cloud.io/hostformat/test/local"
)

// testbed is a control plane with all variants. Objects have the label "bench" with theirs.
type testbed struct {
	cluster *local.Cluster
	client  *rest.RESTClient
	dir     string // certificate of the idle webhook
	idle    *exec.Cmd
}

func newTestbed(ctx context.Context) (_ *testbed, err error) {
	t := &testbed{}
	defer func() {
		if err != nil {
			err = errors.Join(err, t.stop())
		}
	}()
	if t.cluster, err = local.Start(ctx, local.Options{Log: io.Discard}); err != nil {
		return nil, err
	}
	if err := t.cluster.RemoveWebhook(ctx); err != nil {
		return nil, err
	}
	idleConfig, err := t.startIdle()
	if err != nil {
		return nil, err
	}
	for _, variant := range []string{idle, every, hostformat, required} {
		if err := t.install(ctx, variant, idleConfig); err != nil {
			return nil, err
		}
	}
	config := rest.CopyConfig(t.cluster.Config)
	config.QPS, config.GroupVersion, config.APIPath = -1, &v1alpha3.GroupVersion, "/apis"
	config.NegotiatedSerializer = serializer.NewCodecFactory(runtime.NewScheme()).WithoutConversion()
	if t.client, err = rest.RESTClientFor(config); err != nil {
		return nil, err
	}
	return t, t.waitForWebhooks(ctx)
}

// install calls a webhook for the objects with its label, as manifests/base/webhook.yaml says.
func (t *testbed) install(ctx context.Context, variant string, idleConfig func(path string) admissionregistrationv1.WebhookClientConfig) error {
	mutating, validating, err := t.cluster.WebhookConfigurations()
	if err != nil {
		return err
	}
	mutating.Name, validating.Name = variant, variant
	change := func(selector **metav1.LabelSelector, config *admissionregistrationv1.WebhookClientConfig, conditions *[]admissionregistrationv1.MatchCondition, path string) {
		*selector = &metav1.LabelSelector{MatchLabels: map[string]string{"bench": variant}}
		if variant == idle || variant == every {
			*conditions = nil
		}
		if variant == idle {
			*config = idleConfig(path)
		}
	}
	for i := range mutating.Webhooks {
		w := &mutating.Webhooks[i]
		change(&w.ObjectSelector, &w.ClientConfig, &w.MatchConditions, "/mutate")
	}
	for i := range validating.Webhooks {
		w := &validating.Webhooks[i]
		change(&w.ObjectSelector, &w.ClientConfig, &w.MatchConditions, "/validate")
	}
	for _, object := range []any{mutating, validating} {
		text, err := yaml.Marshal(object)
		if err != nil {
			return err
		}
		if out, err := t.cluster.Kubectl(ctx, text, "apply", "--server-side", "-f", "-"); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	}
	// Clean writes are not sent, so the flag of the process does not change what they cost.
	if variant == required {
		patch, err := os.ReadFile(filepath.Join(t.cluster.Root, "manifests", "require-format", "conditions.yaml"))
		if err != nil {
			return err
		}
		renamed := strings.Replace(string(patch), "name: hostformat\n", "name: "+variant+"\n", 1)
		if out, err := t.cluster.Kubectl(ctx, nil, "patch", "validatingwebhookconfiguration", variant, "--patch", renamed); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	}
	return nil
}

// startIdle runs the idle webhook in a process of its own.
func (t *testbed) startIdle() (func(path string) admissionregistrationv1.WebhookClientConfig, error) {
	ca, err := certs.NewCA()
	if err != nil {
		return nil, err
	}
	if t.dir, err = os.MkdirTemp("", "hostformat-performance-"); err != nil {
		return nil, err
	}
	if err := ca.IssueTo(t.dir, 24*time.Hour, "127.0.0.1"); err != nil {
		return nil, err
	}
	port, err := local.FreePort()
	if err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	t.idle = exec.Command(self, "idle", strconv.Itoa(port), t.dir)
	return func(path string) admissionregistrationv1.WebhookClientConfig {
		url := fmt.Sprintf("https://127.0.0.1:%d%s", port, path)
		return admissionregistrationv1.WebhookClientConfig{URL: &url, CABundle: ca.PEM}
	}, t.idle.Start()
}

// serveIdle serves the idle webhook.
func serveIdle(port, dir string) error {
	ctrl.SetLogger(logr.Discard())
	number, err := strconv.Atoi(port)
	if err != nil {
		return err
	}
	// The API server calls webhooks in a cluster with HTTP/1.1, and those at a loopback address with
	// HTTP/2 if they offer it. hostformat does not.
	http1 := func(c *tls.Config) { c.NextProtos = []string{"http/1.1"} }
	server := webhook.NewServer(webhook.Options{Host: "127.0.0.1", Port: number, CertDir: dir, TLSOpts: []func(*tls.Config){http1}})
	allow := &admission.Webhook{Handler: admission.HandlerFunc(func(context.Context, admission.Request) admission.Response { return admission.Allowed("") })}
	server.Register("/mutate", allow)
	server.Register("/validate", allow)
	return server.Start(ctrl.SetupSignalHandler())
}

// waitForWebhooks waits until the API server calls the webhook of each variant.
func (t *testbed) waitForWebhooks(ctx context.Context) error {
	return wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		for _, variant := range []string{every, hostformat, required} {
			raw, err := t.client.Post().Resource("machines").Param("dryRun", "All").Body(machine(variant, "probe", " img-a")).DoRaw(ctx)
			if err != nil || bytes.Contains(raw, []byte(`" img-a"`)) {
				return false, nil //nolint:nilerr // not yet
			}
		}
		return do(ctx, t.client.Post().Resource("machines").Param("dryRun", "All"), machine(idle, "probe", "img-a")) == nil, nil
	})
}

// machine is a Machine of 2 kB.
func machine(variant, name, image string) []byte {
	return fmt.Appendf(nil, `{"apiVersion":"unbounded-cloud.io/v1alpha3","kind":"Machine","metadata":{"name":%q,"labels":{"bench":%q},"annotations":{"a":%q}},
		"spec":{"host":{"image":%q,"provisioningFormat":"CloudInit"}}}`, name, variant, strings.Repeat("x", 1700), image)
}

// do sends a request, and returns the answer if it is an error.
func do(ctx context.Context, request *rest.Request, body []byte) error {
	if answer, err := request.Body(body).DoRaw(ctx); err != nil {
		return fmt.Errorf("%w: %s", err, answer)
	}
	return nil
}

func (t *testbed) create(ctx context.Context, variant, name string) error {
	return do(ctx, t.client.Post().Resource("machines"), machine(variant, name, "img-a"))
}

func (t *testbed) patch(ctx context.Context, name, body string) error {
	return do(ctx, t.client.Patch(types.MergePatchType).Resource("machines").Name(name), []byte(body))
}

// memory returns the most memory that the webhook has used, and the limit of its container, in
// MiB.
func (t *testbed) memory() (peak, limit float64, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", t.cluster.WebhookPID()))
	if err != nil {
		return 0, 0, err
	}
	manifest, err := os.ReadFile(filepath.Join(t.cluster.Root, "manifests", "base", "deployment.yaml"))
	if err != nil {
		return 0, 0, err
	}
	for value, pattern := range map[*float64]string{&peak: `VmHWM:\s+(\d+) kB`, &limit: `limits: {memory: (\d+)Mi}`} {
		match := regexp.MustCompile(pattern).FindSubmatch(slices.Concat(status, manifest))
		if match == nil {
			return 0, 0, fmt.Errorf("nothing matches %s", pattern)
		}
		if *value, err = strconv.ParseFloat(string(match[1]), 64); err != nil {
			return 0, 0, err
		}
	}
	return peak / 1024, limit, nil
}

func (t *testbed) stop() error {
	var errs []error
	if t.idle != nil && t.idle.Process != nil {
		errs = append(errs, t.idle.Process.Kill())
		_ = t.idle.Wait()
	}
	if t.cluster != nil {
		errs = append(errs, t.cluster.Stop())
	}
	if t.dir != "" {
		errs = append(errs, os.RemoveAll(t.dir))
	}
	return errors.Join(errs...)
}
