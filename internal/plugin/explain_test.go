package plugin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExplainFiles(t *testing.T) {
	const template = `
---
apiVersion: unbounded-cloud.io/v1alpha3
kind: MachineConfigurationVersion
metadata: {name: c-v2, labels: {unbounded-cloud.io/machine-configuration: c}}
spec: {version: 2, template: {host: {image: t}}}`
	other := "\n---\n" + strings.Replace(machine, "worker-1", "worker-2", 1)
	t.Chdir(folder(t, map[string]string{"user-data": "#cloud-config\nhostname: {{ .Machine.spec.rack }}\nfinal_message: {{ secret \"join\" \"token\" }}\n"}))
	for name, test := range map[string]struct {
		fields, flags string
		code          int
		pattern       string
	}{
		"a table":            {"spec: {host: {image: ' x '}}", "", 0, `worker-1 +x +CloudInit +image x from machine`},
		"one is an object":   {"spec: {host: {image: x}}", "-o json", 0, `^{.*"image": "x".*"formatSource": "legacy fallback".*"refused": ""`},
		"two are a list":     {other, "-o json", 0, `^\[.*worker-1.*worker-2`},
		"no format":          {"spec: {host: {image: x}}\nstatus: {observedProvisioningFormat: Ignition}", "-o yaml", 1, `format: "".*image: x.*reason: FormatNotDeclared`},
		"the newest version": {"spec: {configurationRef: {name: c}}" + template, "", 0, `image t from MachineConfigurationVersion c-v2`},
		"a pinned version":   {"spec: {configurationRef: {name: c, version: 2}}" + template, "", 0, `c-v2`},
		"a missing version":  {"spec: {configurationRef: {name: c, version: 1}}" + template, "-o yaml", 1, `VersionNotFound`},
		"a guess":            {"", "--require-format", 1, `refused: .*requireFormat`},
		"one Node":           {other + "spec: {kubernetes: {nodeRef: {name: worker-1}}}", "-o yaml", 1, `NodeShared.*NodeShared`},
		"one host":           {"spec: {provider: P, providerID: a}" + other + "spec: {host: {external: {provider: P, providerID: a}}}", "-o yaml", 1, `HostShared.*HostShared`},
		"a wrong type":       {"spec: {host: {image: 24.04}}", "", 1, `cannot be read.*image`},
		"user data":          {"spec: {rack: a}", "--user-data=user-data", 0, `reads spec.rack, Secret "join", key "token"; not checked`},
		"a field is missing": {"spec: {}", "--user-data=user-data -o yaml", 1, `InvalidUserData.*absent:\s+- spec.rack`},
		"a misspelt field":   {"spec: {host: {imgae: x}}", "", 0, `unknown field spec.host.imgae is ignored`},
		"a misspelt kind":    {strings.Replace(other, "Machine", "MACHINE", 1), "", 0, `unknown kind "MACHINE" is ignored`},
		"two ways":           {"", "--all", 2, `only one of`},
	} {
		t.Run(name, func(t *testing.T) {
			stdout, stderr, code := run(t, machine+test.fields, strings.Fields("explain -f - "+test.flags)...)
			require.Equal(t, test.code, code, stdout+stderr)
			require.Regexp(t, "(?s)"+test.pattern, stdout+stderr)
		})
	}
}
