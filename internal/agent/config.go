// Package agent runs on a host and reports the format that the host was installed
// with.
package agent

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/textfile"
)

// Config is the installation config of a host.
type Config struct {
	// MachineName is the name of the host's Machine.
	MachineName string
	// Format is the format that the host was installed with. If it is empty, the
	// config does not declare one, and nothing is reported: a format is never
	// inferred from the running system.
	Format v1alpha3.ProvisioningFormat
}

// formats maps the values of ProvisioningFormat in an installation config, which are
// spelled differently, to those of the API.
var formats = map[string]v1alpha3.ProvisioningFormat{
	"cloud-init": v1alpha3.CloudInit,
	"ignition":   v1alpha3.Ignition,
}

// parseConfig reads an installation config, which is JSON or YAML with keys in CamelCase.
// Whitespace around a value does not count. Keys of other software are ignored, and
// warnings name those that differ from ours only in their case. An error about a value
// says what is allowed.
func parseConfig(text []byte) (config Config, warnings []string, err error) {
	parsed, err := textfile.Parse(text, yaml.YAMLToJSONStrict)
	if err != nil {
		return Config{}, nil, fmt.Errorf("it must be an object in JSON or YAML: %w", err)
	}
	content, isObject := parsed.(map[string]any)
	if parsed != nil && !isObject {
		return Config{}, nil, errors.New("it must be an object in JSON or YAML")
	}
	for _, key := range slices.Sorted(maps.Keys(content)) {
		for _, known := range []string{"MachineName", "ProvisioningFormat"} {
			if key != known && strings.EqualFold(key, known) {
				warnings = append(warnings, fmt.Sprintf("%s is ignored; if you mean %s, correct its case", key, known))
			}
		}
	}
	config.MachineName, err = stringOf(content, "MachineName")
	if err != nil {
		return Config{}, warnings, err
	}
	if config.MachineName == "" {
		return Config{}, warnings, errors.New("MachineName must be set to the name of this host's Machine")
	}
	if errs := validation.IsDNS1123Subdomain(config.MachineName); len(errs) > 0 {
		return Config{}, warnings, fmt.Errorf("MachineName %q is not the name of a Machine: %s", config.MachineName, errs[0])
	}
	format, err := stringOf(content, "ProvisioningFormat")
	if err != nil {
		return Config{}, warnings, err
	}
	config.Format = formats[format]
	if format != "" && config.Format == "" {
		return Config{}, warnings, fmt.Errorf("ProvisioningFormat %q is not supported: use cloud-init or ignition, or leave it out", format)
	}
	return config, warnings, nil
}

// stringOf returns the value of a key, or an empty string if it is missing or null.
func stringOf(content map[string]any, key string) (string, error) {
	value, isString := content[key].(string)
	if content[key] != nil && !isString {
		return "", fmt.Errorf("%s must be a string; put it in quotes", key)
	}
	return strings.TrimSpace(value), nil
}
