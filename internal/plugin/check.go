package plugin

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"unbounded-cloud.io/hostformat/internal/manifest"
)

func newCheck(p *plugin) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check (-f FILE | -k FOLDER)",
		Short: "Find mistakes in manifests, without a cluster",
		Long: `Report what the webhook would deny or trim in manifests, and misspelt fields and
parameters, without a cluster. Files without Kubernetes objects are skipped.

The CRDs of other projects have more fields, so an unknown field that resembles
no known one is only a warning. With --with-crds, it is a finding.

Exit status: 0 without findings, 1 with findings, 2 if a manifest cannot be read
or there is none.`,
		Example: `  kubectl hostformat check -R -f manifests/
  helm template . | kubectl hostformat check -f -`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return fmt.Errorf("%[1]s belongs to no flag: use -f %[1]s for manifests, or --with-crds=%[1]s for CRDs", args[0])
			}
			return nil
		},
	}
	const builtIn = "built-in"
	files, j := addFiles(cmd, p.In), newJudge(p, cmd)
	crds := cmd.Flags().String("with-crds", "", "apply the whole schema, of hostformat's CRDs or of those in a `folder`")
	cmd.Flags().Lookup("with-crds").NoOptDefVal = builtIn
	single(cmd.Flags(), "with-crds")
	cmd.MarkFlagsOneRequired("filename", "kustomize")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		folder := *crds
		if folder == builtIn {
			folder = ""
		}
		schemas, err := manifest.ReadSchemas(cmd.Context(), folder)
		if err != nil {
			return fmt.Errorf("--with-crds: %w", err)
		}
		objects, unread := files.Read(cmd.Context())
		for _, o := range ours(objects) {
			j.applyRules(o)
			if schema, ok := schemas[o.GetKind()]; ok {
				j.applySchema(o, schema, *crds != "")
			} else if folder != "" && unread == nil {
				unread = fmt.Errorf("--with-crds: %s has no CRD of the kind %s; add it", folder, o.GetKind())
			}
		}
		return j.report(unread)
	}
	return cmd
}

func ours(objects []manifest.Object) []manifest.Object {
	return slices.DeleteFunc(objects, func(o manifest.Object) bool { return !o.Ours() })
}
