package plugin

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/resource"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/admission"
)

func newAudit(p *plugin) *cobra.Command {
	return &cobra.Command{
		Use:   "audit",
		Short: "Report what the webhook would deny or trim in the cluster",
		Long: `Report what the webhook would deny or trim if the objects in the cluster were created now.

Exit status: 0 without findings, 1 with findings, 2 if not all objects could be read.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			group := "." + v1alpha3.GroupVersion.Version + "." + v1alpha3.GroupVersion.Group
			return p.judge(resource.NewBuilder(p.config).Unstructured().RequestChunksOf(500).SelectAllParam(true).
				ResourceTypes("machines"+group, "machineconfigurations"+group, "machineconfigurationversions"+group, "machineoperations"+group))
		},
	}
}

func newCheck(p *plugin) *cobra.Command {
	var names []string
	var kustomize string
	var recursive bool
	files := genericclioptions.FileNameFlags{Usage: "containing the manifests to check", Filenames: &names, Kustomize: &kustomize, Recursive: &recursive}
	cmd := &cobra.Command{
		Use:   "check (-f FILE | -k FOLDER)",
		Short: "Report what the webhook would deny or trim in manifests, without a cluster",
		Long: `Report what the webhook would deny or trim in manifests, without a cluster. To check them
against the schema and the objects of a cluster as well, use kubectl apply --dry-run=server.

Exit status: 0 without findings, 1 with findings, 2 if not all files could be read.`,
		Example: `  kubectl hostformat check -R -f manifests/
  helm template . | kubectl hostformat check -f -`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			options := files.ToOptions()
			return p.judge(resource.NewBuilder(p.config).Unstructured().Local().FilenameParam(false, &options))
		},
	}
	files.AddFlags(cmd.Flags())
	single(cmd.Flags(), "kustomize")
	cmd.MarkFlagsOneRequired("filename", "kustomize")
	return cmd
}

// judge applies the rules of the webhook to objects, as if each were created.
func (p *plugin) judge(objects *resource.Builder) error {
	read, findings := 0, 0
	err := objects.ContinueOnError().Flatten().Do().Visit(func(info *resource.Info, err error) error {
		if err != nil {
			return err
		}
		object := info.Object.(*unstructured.Unstructured)
		if object.GroupVersionKind().Group != v1alpha3.GroupVersion.Group {
			return nil
		}
		read++
		find := func(text string) {
			findings++
			name := object.GetName() + object.GetGenerateName()
			fmt.Fprintln(p.Out, flat(fmt.Sprintf("%s %s/%s: %s", info.Source, object.GetKind(), name, text)))
		}
		raw, err := json.Marshal(object)
		if err != nil {
			return err
		}
		verdict, err := admission.Judge(object.GetKind(), nil, raw)
		if err != nil {
			find(err.Error())
		}
		for _, err := range verdict.Errors {
			find(err.Error())
		}
		for _, change := range verdict.Patch {
			find(strings.ReplaceAll(change.Path[1:], "/", ".") + ": has surrounding whitespace, which the webhook removes")
		}
		return nil
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(p.ErrOut, "%s, %s\n", counted(read, "object", "objects"), counted(findings, "finding", "findings"))
	if findings > 0 {
		return no
	}
	return nil
}
