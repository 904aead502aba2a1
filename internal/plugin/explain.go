package plugin

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/internal/versions"
)

func newExplain(p *plugin) *cobra.Command {
	var selector selector
	cmd := &cobra.Command{
		Use:   "explain [MACHINE ... | -l SELECTOR]",
		Short: "Show what Machines would be replaced with, and why",
		Long: `Show which image and format the hosts of Machines would be replaced with, and where each comes
from. Without a name and a selector, show all Machines.

This only reads. To see what the controller and the provider say as well, use
replace --dry-run.

Exit status: 0 if all of them can be resolved, 1 if not, 2 if it is not known.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 && selector.String() != "" {
				return errEither
			}
			return nil
		},
		ValidArgsFunction: p.names("Machine"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := p.connect()
			if err != nil {
				return err
			}
			e := &explanation{versions.NewResolver(c), [][]string{{"MACHINE", "IMAGE", "FORMAT", "WHY"}}, nil}
			if err := eachMachine(cmd.Context(), c, selector.String(), args, e.add); err != nil {
				return err
			}
			if err := printTable(p.Out, e.rows); err != nil {
				return err
			}
			return e.result
		},
	}
	cmd.Flags().VarP(&selector, "selector", "l", "show the Machines with these labels")
	return cmd
}

// explanation is the table that explain prints, and the exit code.
type explanation struct {
	resolver *versions.Resolver
	rows     [][]string
	result   error
}

func (e *explanation) add(ctx context.Context, machine *v1alpha3.Machine) error {
	resolved, _, fault, err := e.resolver.Resolve(ctx, machine)
	if err != nil {
		return err
	}
	if !fault.Found() {
		fault = resolve.DeliveryFault(resolved.Pair)
	}
	why := resolved.String()
	if fault.Found() {
		e.result, why = no, "refused: "+fault.Message
	}
	e.rows = append(e.rows, []string{machine.Name, resolved.Image, string(resolved.Format), why})
	return nil
}

// eachMachine reads the Machines with these names or, without names, those that a selector
// matches.
func eachMachine(ctx context.Context, c client.Reader, selector string, names []string, visit func(context.Context, *v1alpha3.Machine) error) error {
	for _, name := range names {
		machine := &v1alpha3.Machine{}
		if err := c.Get(ctx, types.NamespacedName{Name: baseName(name)}, machine); err != nil {
			return err
		}
		if err := visit(ctx, machine); err != nil {
			return err
		}
	}
	if len(names) > 0 {
		return nil
	}
	selected, err := labels.Parse(selector)
	if err != nil {
		return fmt.Errorf("-l: %w", err)
	}
	for list := (&v1alpha3.MachineList{}); ; {
		if err := c.List(ctx, list, client.MatchingLabelsSelector{Selector: selected}, client.Limit(500), client.Continue(list.Continue)); err != nil {
			return err
		}
		for i := range list.Items {
			if err := visit(ctx, &list.Items[i]); err != nil {
				return err
			}
		}
		if list.Continue == "" {
			return nil
		}
	}
}
