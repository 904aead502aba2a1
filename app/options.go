package app

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"unbounded-cloud.io/hostformat/internal/resolve"
)

// The values of --enforcement.
const (
	enforceDeny = "deny"
	enforceWarn = "warn"
)

// options are the values of the flags.
type options struct {
	webhook                       bool
	enforcement                   string
	requireFormat                 bool
	host, certDir, clientCA       string
	port                          int
	healthAddress, metricsAddress string
	pprofAddress                  string
	shutdownDelay                 time.Duration
	logFormat, logLevel           string

	controllers             []string
	enabled                 []string // the controllers that these words enable
	kubeconfig              string
	leaderElect             bool
	leaderElectionNamespace string
	requireNodes            bool
	claimNamespace          string
	callTimeout             time.Duration
	callsPerProvider        int
	providers               []string
	known                   []Provider // that --providers can enable
	userDataTemplate        string
	userDataSecrets         string
	simulated               string

	showVersion bool
}

const usage = `Serves the admission webhook of hostformat. The webhook trims host images, denies
formats other than CloudInit and Ignition, denies an image without a format on a
host that is known to run Ignition, and protects the frozen pair of an operation.

The webhook calls no API and needs no permission. It serves the API server over
TLS, with tls.crt and tls.key in --cert-dir. It reloads these files when they change.

Controllers run only if --controllers enables them. Run them in a separate process,
with --webhook=false:

  hostreplace           processes HostReplace operations of Machines whose
                        provider is registered (--providers)
  machineconfiguration  creates MachineConfigurationVersions

Usage:
  %s [flags]

Flags:
`

// parse reads the arguments of the program with the given name. It returns pflag.ErrHelp
// after it printed the help.
func parse(name string, args []string, stdout io.Writer, providers ...Provider) (*options, error) {
	o := &options{}
	flags := o.flags()
	if err := o.add(providers, flags); err != nil {
		return nil, err
	}
	flags.SetOutput(stdout)
	flags.Usage = func() { fmt.Fprint(stdout, fmt.Sprintf(usage, name)+flags.FlagUsagesWrapped(100)) }
	if err := o.parseWithLegacy(flags, args); err != nil {
		return nil, err
	}
	if flags.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	return o, o.validate()
}

// flags returns all flags, in the order of the help.
func (o *options) flags() *pflag.FlagSet {
	flags := pflag.NewFlagSet("webhook", pflag.ContinueOnError)
	flags.SortFlags = false
	flags.BoolVar(&o.webhook, "webhook", true, "serve the admission webhook")
	flags.StringVar(&o.enforcement, "enforcement", enforceDeny, "what happens to a request that breaks a rule: deny, or warn, which still denies changes of what must never change")
	flags.BoolVar(&o.requireFormat, "require-format", false, "never guess a format: deny every image without one, and replace no host whose format is unknown; the webhook also needs the matchConditions of manifests/require-format")
	flags.StringSliceVar(&o.controllers, "controllers", nil, "controllers to run: * enables all, foo enables the controller foo, -foo disables it; empty runs none")
	flags.StringVar(&o.certDir, "cert-dir", "/etc/hostformat/tls", "`directory` that contains tls.crt and tls.key")
	flags.StringVar(&o.clientCA, "client-ca", "", "`file` with a CA certificate: clients of the webhook must present a certificate signed by this CA; empty accepts all clients; read once, at startup")
	flags.StringVar(&o.host, "host", "", "`address` on which the webhook is served; empty for all addresses")
	flags.IntVar(&o.port, "port", 9443, "`port` on which the webhook is served")
	flags.StringVar(&o.healthAddress, "health-probe-bind-address", ":8081", "`address` on which /healthz and /readyz are served, without TLS")
	flags.StringVar(&o.metricsAddress, "metrics-bind-address", ":8443", "`address` on which /metrics is served, with TLS; 0 disables it")
	flags.StringVar(&o.pprofAddress, "pprof-bind-address", "", "loopback `address` on which /debug/pprof is served, without TLS, for example 127.0.0.1:6060; empty disables it")
	flags.StringVar(&o.kubeconfig, "kubeconfig", "", "kubeconfig `file` with which controllers connect to the API server; empty uses the in-cluster configuration")
	flags.BoolVar(&o.leaderElect, "leader-elect", false, "elect a leader, so that only one of several processes runs controllers; cannot be combined with the webhook")
	flags.StringVar(&o.leaderElectionNamespace, "leader-election-namespace", "", "`namespace` of the Lease for leader election; empty uses the namespace of the pod")
	flags.StringVar(&o.claimNamespace, "claim-namespace", resolve.DefaultClaimNamespace, "`namespace` of the Leases that record which operation may replace which host; must be the same for all processes that replace these hosts")
	flags.BoolVar(&o.requireNodes, "require-nodes", true, "refuse to replace the host of a Machine without a Node, since nobody could tell whether it comes back; set it to false if the Nodes are in other clusters")
	flags.DurationVar(&o.callTimeout, "provider-call-timeout", 2*time.Minute, "maximum time for one call to a provider, including the reads right before it")
	flags.IntVar(&o.callsPerProvider, "concurrent-provider-calls", 10, "maximum number of calls to one provider that are outstanding at the same time")
	flags.StringSliceVar(&o.providers, "providers", nil, "providers to enable, by the name that Machines use; Metal3 and Simulated are built in; Simulated replaces no real host and is for trials and tests")
	flags.StringVar(&o.userDataTemplate, "user-data-template", "", "`file` with the template of the cloud-config that replaced hosts boot with; empty uses the built-in one")
	flags.StringVar(&o.userDataSecrets, "user-data-secrets", "", "`namespace` of the Secrets that the user data template may use; empty allows none")
	flags.StringVar(&o.simulated, "simulated-provider", "", "how the provider Simulated misbehaves, which this also enables: a comma-separated list of delay=D, duration=D, fail=N, lose-answer, broken=IMAGE, lost=IMAGE")
	flags.DurationVar(&o.shutdownDelay, "shutdown-delay", 10*time.Second, "how long to keep serving the webhook after a termination signal, so that clients can switch to another replica")
	flags.StringVar(&o.logFormat, "log-format", "json", "json or text")
	flags.StringVar(&o.logLevel, "log-level", "info", "info or debug")
	flags.BoolVar(&o.showVersion, "version", false, "print the version and exit")
	return flags
}

func (o *options) validate() error {
	if o.port < 1 || o.port > 65535 {
		return fmt.Errorf("--port must be between 1 and 65535, got %d", o.port)
	}
	if o.shutdownDelay < 0 {
		return fmt.Errorf("--shutdown-delay may not be negative, got %s", o.shutdownDelay)
	}
	addresses := map[string]string{"--health-probe-bind-address": o.healthAddress}
	if o.metricsAddress != "0" {
		addresses["--metrics-bind-address"] = o.metricsAddress
	}
	for name, address := range addresses {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return fmt.Errorf("%s must be HOST:PORT or :PORT, got %q", name, address)
		}
	}
	if o.pprofAddress != "" {
		host, _, err := net.SplitHostPort(o.pprofAddress)
		if err != nil || !net.ParseIP(host).IsLoopback() {
			return fmt.Errorf("--pprof-bind-address must be a loopback IP address and a port, such as 127.0.0.1:6060, got %q; profiles can contain secrets: use kubectl port-forward to read them", o.pprofAddress)
		}
	}
	for name, choice := range map[string]struct {
		value   string
		allowed []string
	}{
		"--log-format":  {o.logFormat, []string{"json", "text"}},
		"--log-level":   {o.logLevel, []string{"info", "debug"}},
		"--enforcement": {o.enforcement, []string{enforceDeny, enforceWarn}},
	} {
		if !slices.Contains(choice.allowed, choice.value) {
			return fmt.Errorf("%s must be %s, got %q", name, strings.Join(choice.allowed, " or "), choice.value)
		}
	}
	return o.validateControllers()
}
