package plugin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

func newHistory(p *plugin) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "history MACHINE",
		Short: "Show what was installed on a host, and when",
		Long: `Show the replacements of a host, newest first: what was installed, when, by which
operation, and whether the host has come back from it.`,
		Args:              one("Machine", "mach"),
		ValidArgsFunction: p.names("Machine"),
	}
	output := addOutput(cmd)
	cmd.RunE = p.connected(func(ctx context.Context, c client.WithWatch, args []string) error {
		machine := &v1alpha3.Machine{}
		if err := c.Get(ctx, client.ObjectKey{Name: baseName(args[0])}, machine); err != nil {
			return err
		}
		if !output.forPeople() {
			return output.print(p.Out, historyOf(machine))
		}
		var rows [][]string
		for _, r := range historyOf(machine) {
			when := ""
			if r.CalledAt != nil {
				when = r.CalledAt.UTC().Format(time.RFC3339)
			}
			rows = append(rows, []string{when, imageName(r.Image, r.ProvisioningFormat), string(r.ProvisioningFormat), map[bool]string{true: "yes", false: "no"}[r.Back], r.Operation})
		}
		if rows == nil {
			printLine(p.ErrOut, "No replacement is recorded in Machine %s.", machine.Name)
		}
		return printTable(p.Out, []string{"TIME", "IMAGE", "FORMAT", "BACK", "OPERATION"}, rows)
	})
	return cmd
}

func historyOf(machine *v1alpha3.Machine) []v1alpha3.HostReplacement {
	return append([]v1alpha3.HostReplacement{}, cmp.Or(machine.Status.History, &v1alpha3.MachineHistory{}).Replacements...)
}

// installedBefore returns the newest replacement before that of an operation; nil if none is known.
// If it kept its image, the result has the image that it kept.
func installedBefore(operation string, history []v1alpha3.HostReplacement) *v1alpha3.HostReplacement {
	history = history[slices.IndexFunc(history, func(r v1alpha3.HostReplacement) bool { return r.Operation == operation })+1:]
	if len(history) == 0 {
		return nil
	}
	newest := history[0]
	for _, earlier := range history {
		if earlier.ProvisioningFormat == "" { // its pair was not recorded
			break
		}
		newest.Image = cmp.Or(newest.Image, earlier.Image)
	}
	return &newest
}

// imageName returns the image of a pair for people. Without a format, nothing was recorded.
func imageName(image string, format v1alpha3.ProvisioningFormat) string {
	if format == "" {
		return cmp.Or(image, "(unknown)")
	}
	return cmp.Or(image, "(kept)")
}
