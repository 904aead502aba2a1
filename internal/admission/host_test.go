package admission

import (
	"strings"
	"testing"
)

// runHostRows runs rows for each kind that has an image and a format. Their objects are the
// content of the field host, and their messages say HOST for its path.
func runHostRows(t *testing.T, rules Rules, rows map[string]row) {
	t.Helper()
	for resource, path := range map[string]string{"machines": "spec.host", "machineconfigurations": "spec.template.host", "machineconfigurationversions": "spec.template.host"} {
		object := func(host string) string {
			if host == "" {
				return ""
			}
			return strings.ReplaceAll(path, ".", ": {") + ": " + host + strings.Repeat("}", strings.Count(path, "."))
		}
		messages := func(texts []string) (all []string) {
			for _, text := range texts {
				all = append(all, strings.ReplaceAll(text, "HOST", path))
			}
			return all
		}
		ofKind := map[string]row{}
		for name, r := range rows {
			ofKind[resource+"/"+name] = row{rules, object(r.was), object(r.now), messages(r.denied), messages(r.warned)}
		}
		runRows(t, resource, ofKind)
	}
}

func TestRequireFormat(t *testing.T) {
	rules := Rules{RequireFormat: true}
	required := []string{`HOST.provisioningFormat: Required value: must be declared because requireFormat is on and HOST.image selects "a"; set it to CloudInit or Ignition`}
	runHostRows(t, rules, map[string]row{
		"nothing":               {now: "{}"},
		"blank image":           {now: "{image: ' '}"},
		"format":                {now: "{provisioningFormat: Ignition}"},
		"both":                  {now: "{image: a, provisioningFormat: CloudInit}"},
		"image":                 {now: "{image: a}", denied: required},
		"empty format":          {now: "{image: a, provisioningFormat: ''}", denied: required},
		"format removed":        {was: "{image: a, provisioningFormat: CloudInit}", now: "{image: a}", denied: required},
		"wrong format":          {now: "{provisioningFormat: weird}", denied: []string{"HOST.provisioningFormat: Unsupported value"}},
		"wrong image":           {now: `{image: "a\tb", provisioningFormat: CloudInit}`, denied: []string{"HOST.image: Invalid value"}},
		"long image":            {now: "{provisioningFormat: CloudInit, image: " + strings.Repeat("x", 2049) + "}", denied: []string{"HOST.image: Too long"}},
		"quoted image":          {now: "{image: “a”, provisioningFormat: CloudInit}", warned: []string{"HOST.image: the typographic quotes"}},
		"stored: unchanged":     {was: "{image: a}", now: "{image: a}"},
		"stored: another field": {was: "{image: a}", now: "{image: a, knob: 1}", warned: []string{"HOST.provisioningFormat: stored before and still wrong"}},
		"stored: another image": {was: "{image: b}", now: "{image: a}", denied: required},
		"stored: declared":      {was: "{image: a}", now: "{image: a, provisioningFormat: Ignition}"},
	})
	for _, observed := range []string{"CloudInit", "Ignition"} {
		runRows(t, "machines", map[string]row{"observed " + observed: {
			rules: rules, was: "status: {observedProvisioningFormat: " + observed + "}", now: "spec: {host: {image: a}}",
			denied: []string{strings.ReplaceAll(required[0], "HOST", "spec.host")},
		}})
	}
}

func TestQuotedImages(t *testing.T) {
	rows := map[string]row{
		"apostrophe": {now: "{image: today’s build}"},
		"stored":     {was: "{image: “a”}", now: "{image: “a”, provisioningFormat: CloudInit}"},
	}
	for _, image := range []string{"“a”", "‘a’", "„a“", "‚a‘", "«a»", "»a«", "”a”", "“a", "a”"} {
		rows[image] = row{now: "{image: " + image + "}", warned: []string{`HOST.image: the typographic quotes in "` + image + `" count as part of the image; remove them`}}
	}
	runHostRows(t, Rules{}, rows)
}
