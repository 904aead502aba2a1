package plugin

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/internal/explain"
	"unbounded-cloud.io/hostformat/internal/manifest"
)

func newAudit(p *plugin) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "Find mistakes in the objects of the cluster",
		Long: `Report what the webhook would deny or trim if the objects in the cluster were
created now, and Machines that name the same host or the same Node.

With --require-format, also report what that switch would deny or refuse.

Exit status: 0 without findings, 1 with findings, 2 if it is not known.`,
		Args: cobra.NoArgs,
	}
	j := newJudge(p, cmd)
	chunk := cmd.Flags().Uint32("chunk-size", manifest.ChunkSize, "`number` of objects to read at once")
	progress := cmd.Flags().Bool("progress", false, "say on standard error what has been read")
	cmd.RunE = p.connected(func(ctx context.Context, c client.WithWatch, _ []string) error {
		var objects []manifest.Object
		var unread []error
		for _, kind := range []string{"Machine", "MachineConfiguration", "MachineConfigurationVersion", "MachineOperation"} {
			stored, err := manifest.List(ctx, c, kind, int64(*chunk))
			objects, unread = append(objects, stored...), append(unread, err)
			if *progress {
				fmt.Fprintln(p.ErrOut, "read", counted(len(stored), kind, kind+"s"))
			}
		}
		fleet := explain.NewFleet(objects, j.rules.RequireFormat)
		for _, o := range objects {
			denied := j.applyRules(o)
			if o.GetKind() != "Machine" {
				continue
			}
			m, err := fleet.Machine(ctx, o)
			if err != nil {
				return j.report(err)
			}
			j.addFault(o, m.Shared)
			if !denied {
				j.addFault(o, m.Guessed)
			}
		}
		return j.report(cmp.Or(unread...))
	})
	return cmd
}
