package app

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"

	"unbounded-cloud.io/hostformat/certs"
	"unbounded-cloud.io/hostformat/internal/admission"
	"unbounded-cloud.io/hostformat/provider"
)

const patience, interval = time.Minute, 20 * time.Millisecond

func TestCommandLine(t *testing.T) {
	for name, test := range map[string]struct {
		args           []string
		code           int
		stdout, stderr string
	}{
		"help":            {[]string{"--help"}, 0, "--shutdown-delay duration", ""},
		"version":         {[]string{"--version"}, 0, "\n", ""},
		"unknown flag":    {[]string{"--foo"}, 2, "", "webhook: unknown flag: --foo; see webhook --help\n"},
		"argument":        {[]string{"x"}, 2, "", `unexpected argument "x"`},
		"port":            {[]string{"--port=70000"}, 2, "", "--port must be between 1 and 65535, got 70000"},
		"delay":           {[]string{"--shutdown-delay=-1s"}, 2, "", "--shutdown-delay may not be negative"},
		"health address":  {[]string{"--health-probe-bind-address=8081"}, 2, "", `--health-probe-bind-address must be HOST:PORT or :PORT, got "8081"`},
		"metrics address": {[]string{"--metrics-bind-address=x"}, 2, "", "--metrics-bind-address must be"},
		"profiles":        {[]string{"--pprof-bind-address=:6060"}, 2, "", `--pprof-bind-address must be a loopback IP address and a port, such as 127.0.0.1:6060, got ":6060"; profiles can contain secrets: use kubectl port-forward to read them`},
		"profiles, pod":   {[]string{"--pprof-bind-address=10.0.0.1:6060"}, 2, "", `--pprof-bind-address must be a loopback IP address and a port`},
		"profiles, port":  {[]string{"--pprof-bind-address=127.0.0.1"}, 2, "", `--pprof-bind-address must be a loopback IP address and a port`},
		"log format":      {[]string{"--log-format=xml"}, 2, "", `--log-format must be json or text, got "xml"`},
		"log level":       {[]string{"--log-level=loud"}, 2, "", `--log-level must be info or debug, got "loud"`},
		"enforcement":     {[]string{"--enforcement=x"}, 2, "", `--enforcement must be deny or warn, got "x"`},
		"controller":      {[]string{"--controllers=x"}, 2, "", `--controllers: unknown controller "x": must be one of hostreplace, machineconfiguration`},
		"nothing to run":  {[]string{"--webhook=false"}, 2, "", "--webhook=false requires --controllers"},
		"leader, webhook": {[]string{"--leader-elect", "--controllers=*"}, 2, "", "--leader-elect requires --webhook=false"},
		"leader of none":  {[]string{"--leader-elect", "--webhook=false", "--controllers=-hostreplace"}, 2, "", "--webhook=false requires --controllers"},
		"call timeout":    {[]string{"--provider-call-timeout=0s"}, 2, "", "--provider-call-timeout must be greater than 0, got 0s"},
		"claims":          {[]string{"--claim-namespace=X"}, 2, "", `--claim-namespace must be the name of a namespace, got "X"`},
		"provider":        {[]string{"--providers=Rack"}, 2, "", `unknown provider "Rack" in --providers: must be one of Simulated`},
		"secrets":         {[]string{"--user-data-secrets=X"}, 2, "", `--user-data-secrets must be the name of a namespace, got "X"`},
		"own secrets":     {[]string{"--user-data-secrets=hostformat-system"}, 2, "", "--user-data-secrets must not be hostformat-system, the namespace of hostformat itself"},
		"simulated":       {[]string{"--simulated-provider=x"}, 2, "", "--simulated-provider: "},
	} {
		t.Run(name, func(t *testing.T) {
			var stdout, stderr bytes.Buffer
			require.Equal(t, test.code, run(t.Context(), append([]string{"/bin/webhook"}, test.args...), &stdout, &stderr))
			require.Contains(t, stdout.String(), test.stdout)
			require.Contains(t, stderr.String(), test.stderr)
			if test.code != 0 {
				require.Equal(t, 1, strings.Count(stderr.String(), "\n"), "one line")
			}
		})
	}
}

func TestFlagsOfFirstRelease(t *testing.T) {
	var out bytes.Buffer
	o, err := parse("webhook", []string{"--concurrent-operations=8", "--enforcement=warn-except-frozen"}, &out)
	require.NoError(t, err)
	require.Equal(t, enforceWarn, o.enforcement)
	require.Contains(t, out.String(), "--concurrent-operations has been deprecated, it has no effect")
}

func TestControllersConfig(t *testing.T) {
	o, err := parse("webhook", []string{"--webhook=false", "--controllers=*,machineconfiguration", "--kubeconfig", kubeconfig(t), "--leader-elect", "--leader-election-namespace=n"}, io.Discard)
	require.NoError(t, err)
	require.Equal(t, []string{"hostreplace", "machineconfiguration"}, o.enabled)
	api, set, err := o.newControllers()
	require.NoError(t, err)
	require.Equal(t, "https://127.0.0.1:1", api.Host)
	require.True(t, set.ManagerOptions().LeaderElection)
}

// Providers that a program adds are enabled unless --providers says otherwise.
func TestProviders(t *testing.T) {
	inventory := ""
	rack := Provider{
		Name: "Rack",
		AddFlags: func(flags *flag.FlagSet) {
			flags.StringVar(&inventory, "rack-inventory", "", "`URL` of the inventory, %20 for a space")
		},
		New: func(*rest.Config) (provider.Provider, error) {
			if inventory == "" {
				return nil, errors.New("--rack-inventory is missing")
			}
			return struct{ provider.Provider }{}, nil
		},
	}
	for name, test := range map[string]struct {
		args      []string
		providers []Provider
		enabled   []string
		err       string
	}{
		"added":                {[]string{"--rack-inventory=x"}, []Provider{rack}, []string{"Rack"}, ""},
		"beside a built-in":    {[]string{"--rack-inventory=x", "--providers=Simulated,Rack"}, []Provider{rack}, []string{"Rack", "Simulated"}, ""},
		"simulated as well":    {[]string{"--rack-inventory=x", "--simulated-provider=delay=1s"}, []Provider{rack}, []string{"Rack", "Simulated"}, ""},
		"not enabled":          {[]string{"--providers=Simulated"}, []Provider{rack}, []string{"Simulated"}, ""},
		"the other built-in":   {[]string{"--providers=Metal3"}, []Provider{rack}, []string{"Metal3"}, ""},
		"cannot be configured": {nil, []Provider{rack}, nil, "provider Rack: --rack-inventory is missing"},
		"unknown":              {[]string{"--providers=Rock"}, []Provider{rack}, nil, `unknown provider "Rock" in --providers: must be one of Simulated, Metal3, Rack`},
		"name twice":           {nil, []Provider{rack, {Name: "Rack"}}, nil, `two providers have the name "Rack"`},
		"name of a built-in":   {nil, []Provider{{Name: "Simulated"}}, nil, `two providers have the name "Simulated"`},
		"flag twice": {nil, []Provider{{Name: "Port", AddFlags: func(flags *flag.FlagSet) { flags.Int("port", 1, "") }}}, nil,
			"provider Port defines the flag --port, which exists already"},
	} {
		t.Run(name, func(t *testing.T) {
			inventory = ""
			o, err := parse("webhook", append(test.args, "--controllers=*", "--kubeconfig", kubeconfig(t)), io.Discard, test.providers...)
			if err == nil {
				_, _, err = o.newControllers()
			}
			if test.err != "" {
				require.EqualError(t, err, test.err)
				return
			}
			require.NoError(t, err)
			slices.Sort(o.providers)
			require.Equal(t, test.enabled, o.providers)
		})
	}
	var help bytes.Buffer
	require.Zero(t, run(t.Context(), []string{"/bin/rack-controller", "--help"}, &help, io.Discard, rack))
	for _, words := range []string{"rack-controller [flags]", "--rack-inventory URL", "inventory, %20 for a space", "(default [Rack])"} {
		require.Contains(t, help.String(), words)
	}
}

func TestControllersConfigIsWrong(t *testing.T) {
	for name, test := range map[string]struct{ arg, stderr string }{
		"no kubeconfig": {"--kubeconfig=/no/such/file", "webhook: cannot configure access to the API server for controllers: "},
		"no user data":  {"--user-data-template=/no/such/file", "webhook: --user-data-template: open /no/such/file: no such file or directory\n"},
	} {
		t.Run(name, func(t *testing.T) {
			var stderr bytes.Buffer
			require.Equal(t, 1, run(t.Context(), []string{"webhook", "--controllers=*", "--kubeconfig", kubeconfig(t), test.arg}, io.Discard, &stderr))
			require.Contains(t, stderr.String(), test.stderr)
		})
	}
}

func kubeconfig(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(path, []byte("{apiVersion: v1, kind: Config, clusters: [{name: c, cluster: {server: 'https://127.0.0.1:1'}}], contexts: [{name: c, context: {cluster: c}}], current-context: c}"), 0o600))
	return path
}

// The webhook starts without an API server, and exits with 0 after a signal. It serves its
// metrics with the same certificate, which it reads again.
func TestRun(t *testing.T) {
	dir, port, health, metrics, profiles := t.TempDir(), freePort(t), freePort(t), freePort(t), freePort(t)
	ca, err := certs.NewCA()
	require.NoError(t, err)
	require.NoError(t, ca.IssueTo(dir, time.Hour, "127.0.0.1"))
	ctx, stop := context.WithCancel(t.Context())
	var stderr buffer
	exit := make(chan int, 1)
	go func() {
		exit <- run(ctx, []string{"webhook", "--cert-dir", dir, "--host=127.0.0.1", "--port", port, "--health-probe-bind-address", "127.0.0.1:" + health,
			"--metrics-bind-address", "127.0.0.1:" + metrics, "--pprof-bind-address", "127.0.0.1:" + profiles, "--shutdown-delay=0s", "--log-format=text"}, io.Discard, &stderr)
	}()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.PEM)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true, ForceAttemptHTTP2: true}}
	get := func(c require.TestingT, url string) (body, serial string) {
		response, err := client.Get(url)
		require.NoError(c, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		require.NoError(c, err)
		require.Equal(c, http.StatusOK, response.StatusCode, "%s", text)
		require.Equal(c, 1, response.ProtoMajor)
		if response.TLS != nil {
			serial = response.TLS.PeerCertificates[0].SerialNumber.String()
		}
		return string(text), serial
	}
	require.EventuallyWithT(t, func(c *assert.CollectT) { get(c, "http://127.0.0.1:"+health+"/readyz") }, patience, interval)
	get(t, "http://127.0.0.1:"+health+"/healthz")
	get(t, "http://127.0.0.1:"+health+"/startz")
	get(t, "http://127.0.0.1:"+health+"/readyz/webhook")
	get(t, "http://127.0.0.1:"+profiles+"/debug/pprof/heap")
	response, err := client.Post("https://127.0.0.1:"+port+admission.ValidatePath, "application/json",
		strings.NewReader(`{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{"uid":"u","operation":"CREATE","kind":{"kind":"Machine"},"object":{"spec":{"host":{"provisioningFormat":"x"}}}}}`))
	require.NoError(t, err)
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Contains(t, string(body), "Unsupported value")
	require.Equal(t, 1, response.ProtoMajor)
	text, before := get(t, "https://127.0.0.1:"+metrics+"/metrics")
	require.Contains(t, text, `controller_runtime_webhook_requests_total{code="200",webhook="/validate"} 1`)
	require.Regexp(t, `\nhostformat_certificate_expiration_timestamp_seconds 1\.[0-9]+e\+09\n`, text)

	require.NoError(t, ca.IssueTo(dir, time.Hour, "127.0.0.1"))
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		_, now := get(c, "https://127.0.0.1:"+metrics+"/metrics")
		assert.NotEqual(c, before, now)
	}, patience, interval)
	stop()
	require.Zero(t, <-exit, stderr.String())
	require.Contains(t, stderr.String(), "msg=starting")
}

func TestCannotServe(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	address := listener.Addr().String()
	_, taken, _ := strings.Cut(address, ":")
	ca, err := certs.NewCA()
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, ca.IssueTo(dir, time.Hour, "127.0.0.1"))
	for name, test := range map[string]struct{ arg, stderr string }{
		"certificate": {"--cert-dir=/no/such", "webhook: --cert-dir: open /no/such/tls.crt: no such file or directory\n"},
		"client CA":   {"--client-ca=/no/such/file", "open /no/such/file: no such file or directory\n"},
		"port":        {"--port=" + taken, "listen tcp " + address + ": bind: address already in use\n"},
		"health":      {"--health-probe-bind-address=" + address, "listen tcp " + address + ": bind: address already in use\n"},
		"metrics":     {"--metrics-bind-address=" + address, "listen tcp " + address + ": bind: address already in use\n"},
	} {
		t.Run(name, func(t *testing.T) {
			var stderr buffer
			require.Equal(t, 1, run(t.Context(), []string{"webhook", "--cert-dir", dir, "--host=127.0.0.1", "--port", freePort(t),
				"--health-probe-bind-address=127.0.0.1:0", "--metrics-bind-address=0", "--shutdown-delay=0s", test.arg}, io.Discard, &stderr))
			require.Contains(t, stderr.String(), test.stderr)
		})
	}
}

func freePort(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	_, port, err := net.SplitHostPort(listener.Addr().String())
	require.NoError(t, err)
	return port
}

// The container image has no CA certificates. Without those of a system, the program still
// trusts public certificates.
func TestCACertificates(t *testing.T) {
	const inside = "HOSTFORMAT_TEST_WITHOUT_SYSTEM_ROOTS"
	if os.Getenv(inside) != "" {
		roots, err := x509.SystemCertPool()
		require.NoError(t, err)
		require.False(t, roots.Equal(x509.NewCertPool()), "there are no CA certificates")
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestCACertificates$")
	cmd.Env = append(os.Environ(), inside+"=1", "SSL_CERT_FILE=/no/such/file", "SSL_CERT_DIR=/no/such/directory")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
}
