// Package plugin is the kubectl plugin. It decides nothing itself.
//
// Each command has a file. Those that work on an operation read it with its hosts (view.go), and
// show its plan (report.go, plan.go) or its progress (screen.go). audit and check share judge.go.
package plugin

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	_ "k8s.io/client-go/plugin/pkg/client/auth" // the same logins as in kubectl
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/internal/version"
)

// exit ends a command that has said everything itself.
type exit int

const (
	no      exit = 1 // not all hosts were replaced, or there are findings
	unknown exit = 2 // nobody knows, or something is wrong with the question
)

func (e exit) Error() string { return fmt.Sprintf("exit status %d", int(e)) }

// Run executes a command line and returns its exit code. It ends early if the context does.
func Run(ctx context.Context, args []string, streams genericiooptions.IOStreams) int {
	root := newCommand(streams)
	root.SetArgs(args)
	root.SetIn(streams.In)
	root.SetOut(streams.Out)
	root.SetErr(streams.ErrOut)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	if code, ok := errors.AsType[exit](err); ok {
		return int(code)
	}
	errs := []error{err}
	if several, ok := err.(interface{ Unwrap() []error }); ok { // of several files
		errs = several.Unwrap()
	}
	for _, err := range errs {
		fmt.Fprintln(streams.ErrOut, "error:", resolve.Cut(flat(err.Error()), 1000))
	}
	return int(unknown)
}

func newCommand(streams genericiooptions.IOStreams) *cobra.Command {
	root := &cobra.Command{
		Use:   "kubectl-hostformat",
		Short: "Replace hosts, and see what they are replaced with",
		Long: `Replace hosts, and see what they are replaced with.

A Machine says which image its host is to get. To change that, edit
spec.host.image with kubectl edit mach NAME, then replace the host.

Exit status: 0 yes, 1 no, 2 not known. Yes means that all hosts were replaced,
or that nothing was found.`,
		Example: `  kubectl get mach --show-labels                  # list the Machines
  kubectl hostformat history worker-1             # what a host ran before
  kubectl hostformat replace -l rack=7            # plan, ask, replace
  kubectl hostformat status                       # follow the newest operation
  kubectl hostformat abort replace-rack-7-x2k9p   # stop it, or give up a host`,
		Version:           version.String(),
		Annotations:       map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl hostformat"},
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{HiddenDefaultCmd: true}, // kubectl completes plugins itself
	}
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages ", ".FlagUsagesWrapped 100 "))
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return fmt.Errorf("%w; see %s --help", err, cmd.CommandPath())
	})
	p := &plugin{IOStreams: streams, config: genericclioptions.NewConfigFlags(true).WithDeprecatedPasswordFlag()}
	p.config.AddFlags(root.PersistentFlags())
	root.PersistentFlags().VisitAll(func(f *pflag.Flag) { // the others are in the help of kubectl
		f.Hidden = f.Name != "context" && f.Name != "kubeconfig"
	})
	root.AddCommand(newReplace(p), newStatus(p), newSuspend(p), newResume(p), newAbort(p), newHistory(p), newExplain(p), newAudit(p), newCheck(p))
	return root
}

// plugin is what all commands share.
type plugin struct {
	genericiooptions.IOStreams
	config *genericclioptions.ConfigFlags
}

var scheme = runtime.NewScheme()

func init() {
	for _, add := range []func(*runtime.Scheme) error{v1alpha3.AddToScheme, corev1.AddToScheme, policyv1.AddToScheme, coordinationv1.AddToScheme} {
		utilruntime.Must(add(scheme))
	}
}

// connect returns a client of the cluster that the flags and the kubeconfig name.
func (p *plugin) connect() (client.WithWatch, error) {
	config, err := p.config.ToRESTConfig()
	if err != nil {
		return nil, err
	}
	config.QPS = -1
	config.WarningHandler = warnings{rest.NewWarningWriter(p.ErrOut, rest.WarningWriterOptions{Deduplicate: true})}
	return client.NewWithWatch(config, client.Options{Scheme: scheme})
}

// warnings drops those of manifests/standalone/deletion.yaml: abort says the same for each host.
type warnings struct{ rest.WarningHandler }

func (w warnings) HandleWarningHeader(code int, agent, text string) {
	if !strings.Contains(text, "hostformat-deletion") {
		w.WarningHandler.HandleWarningHeader(code, agent, text)
	}
}

// connected runs a command with a client.
func (p *plugin) connected(run func(context.Context, client.WithWatch, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c, err := p.connect()
		if err != nil {
			return err
		}
		return run(cmd.Context(), c, args)
	}
}

// names completes the names of objects.
func (p *plugin) names(kind string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) (names []string, _ cobra.ShellCompDirective) {
		list := &metav1.PartialObjectMetadataList{}
		list.SetGroupVersionKind(v1alpha3.GroupVersion.WithKind(kind + "List"))
		if c, err := p.connect(); err != nil || c.List(cmd.Context(), list) != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		for _, item := range list.Items {
			if item.Labels[v1alpha3.ParentLabel] == "" { // the others belong to a rollout
				names = append(names, item.Name)
			}
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}
