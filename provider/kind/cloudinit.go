package kind

import (
	"encoding/json"
	"fmt"
	"strings"

	"unbounded-cloud.io/hostformat/provider"
)

// resultFile exists when cloud-init has finished.
const resultFile = "/var/lib/cloud/data/result.json"

// seed returns the files that the datasource NoCloud reads.
func seed(r provider.Replacement) map[string][]byte {
	return map[string][]byte{
		"/var/lib/cloud/seed/nocloud/user-data": r.UserData,
		"/var/lib/cloud/seed/nocloud/meta-data": fmt.Appendf(nil, "instance-id: hostformat-%d\n", r.Fence),
	}
}

// outcome interprets the resultFile of a container.
func outcome(name string, file []byte, quoteErrors bool) (provider.Progress, error) {
	var result struct{ V1 struct{ Errors []string } }
	switch err := json.Unmarshal(file, &result); {
	case err != nil:
		return provider.Progress{}, fmt.Errorf("reading %s of %s: %w", resultFile, name, err)
	case len(result.V1.Errors) == 0:
		return report(provider.Succeeded, "cloud-init has finished"), nil
	case quoteErrors:
		return report(provider.Failed, "cloud-init has failed: %s", strings.Join(result.V1.Errors, "; ")), nil
	}
	return report(provider.Failed, "cloud-init has failed; %s", readLog(name)), nil
}

func readLog(name string) string {
	return "run: docker exec " + name + " cat /var/log/cloud-init-output.log"
}
