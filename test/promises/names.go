package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/test/releases"
)

// missingNames returns the promised names that the working tree lacks.
func missingNames(ctx context.Context) ([]string, error) {
	promised, err := os.ReadFile(namesFile)
	if err != nil {
		return nil, err
	}
	present, err := namesOf(ctx, ".")
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(without(lines(string(promised)), present), func(name string) bool { return hidden(ctx, name) }), nil
}

// hidden reports whether a program accepts a flag or a command that its help does not list.
func hidden(ctx context.Context, name string) bool {
	switch kind, command, _ := strings.Cut(name, " "); kind {
	case "flag":
		_, err := helpOf(ctx, "bin", command+"=1")
		return err == nil || strings.Contains(err.Error(), "invalid argument")
	case "command":
		help, _ := helpOf(ctx, "bin", command)
		return strings.Contains(help, "Usage:\n  "+strings.Replace(command, "kubectl-", "kubectl ", 1))
	}
	return false
}

func helpOf(ctx context.Context, programs, command string) (string, error) {
	words := strings.Fields(command + " --help")
	return output(ctx, ".", filepath.Join(programs, words[0]), words[1:]...)
}

func writeNames(ctx context.Context) error {
	var all []string
	for _, release := range releases.All {
		source, err := releases.Source(ctx, ".", release)
		if err != nil {
			return err
		}
		names, err := namesOf(ctx, source)
		if err != nil {
			return err
		}
		all = append(all, names...)
	}
	slices.Sort(all)
	return os.WriteFile(namesFile, []byte(strings.Join(slices.Compact(all), "\n")+"\n"), 0o644)
}

// namesOf returns the commands, flags, overlays, API fields and chart values in a source folder.
func namesOf(ctx context.Context, source string) (names []string, err error) {
	programs, err := releases.Programs(ctx, source)
	if err != nil {
		return nil, err
	}
	glob := func(pattern string) []string {
		found, _ := fs.Glob(os.DirFS(source), pattern) // only a wrong pattern is an error
		return found
	}
	for _, dir := range glob("cmd/*") {
		found, err := commandNames(ctx, programs, filepath.Base(dir))
		if err != nil {
			return nil, err
		}
		names = append(names, found...)
	}
	for _, file := range glob("manifests/*/kustomization.yaml") {
		names = append(names, "overlay "+filepath.Dir(file))
	}
	for _, file := range glob("manifests/crds/unbounded-cloud.io_*.yaml") {
		var crd apiextensionsv1.CustomResourceDefinition
		if err := decode(filepath.Join(source, file), &crd); err != nil {
			return nil, err
		}
		for _, version := range crd.Spec.Versions {
			names = append(names, schemaNames("field "+version.Name+" "+crd.Spec.Names.Kind, *version.Schema.OpenAPIV3Schema)...)
		}
	}
	var values apiextensionsv1.JSONSchemaProps
	err = decode(filepath.Join(source, "chart/values.schema.json"), &values)
	return append(names, schemaNames("value ", values)...), err
}

var (
	flagLine    = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[\w-]+)`)
	commandLine = regexp.MustCompile(`(?m)^  (?:agent )?([a-z][a-z-]*) +(?:[A-Z]|--config)`)
)

// commandNames reads the help of a command and of its subcommands.
func commandNames(ctx context.Context, programs, command string) ([]string, error) {
	help, err := helpOf(ctx, programs, command)
	if err != nil {
		return nil, err
	}
	help, _, _ = strings.Cut(help, "\nGlobal Flags:")
	names := []string{"command " + command}
	for _, match := range flagLine.FindAllStringSubmatch(help, -1) {
		for _, flag := range without(match[1:], []string{"", "-h", "--help"}) {
			names = append(names, "flag "+command+" "+flag)
		}
	}
	if strings.Contains(command, " ") {
		return names, nil
	}
	for _, match := range commandLine.FindAllStringSubmatch(help, -1) {
		below, err := commandNames(ctx, programs, command+" "+match[1])
		if err != nil {
			return nil, err
		}
		names = append(names, below...)
	}
	return names, nil
}

// schemaNames returns the leaves of a schema, each with its type or with each allowed value.
func schemaNames(path string, schema apiextensionsv1.JSONSchemaProps) (names []string) {
	for name, field := range schema.Properties {
		names = append(names, schemaNames(path+"."+name, field)...)
	}
	if schema.Items != nil {
		names = append(names, schemaNames(path+"[]", *schema.Items.Schema)...)
	}
	if more := schema.AdditionalProperties; more != nil && more.Schema != nil {
		names = append(names, schemaNames(path+".*", *more.Schema)...)
	}
	for _, value := range schema.Enum {
		names = append(names, fmt.Sprintf("%s %s", path, value.Raw))
	}
	if names == nil {
		return []string{strings.TrimSpace(path + " " + schema.Type)}
	}
	return names
}

func decode(file string, into any) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return yaml.Unmarshal(text, into)
}
