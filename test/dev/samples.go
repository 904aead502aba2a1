package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"unbounded-cloud.io/hostformat/test/local"
)

const suggestions = `
Four simulated hosts are due for a new image. That of sample-3 never boots. Try:

  kubectl hostformat explain
  kubectl hostformat history sample-1
  kubectl hostformat replace -l rack=sample
`

// addSamples creates a rack whose hosts were installed once, so that they have a history, and
// whose Machines name newer images.
func addSamples(ctx context.Context, cluster *local.Cluster) error {
	if err := cluster.AddHosts(ctx, "sample", "ubuntu-22.04", "sample-1", "sample-2", "sample-3", "sample-4"); err != nil {
		return err
	}
	for _, args := range [][]string{
		{"apply", "-f", filepath.Join(cluster.Root, "manifests", "standalone", "deletion.yaml")},
		strings.Fields("hostformat replace -l rack=sample --max-concurrent=100% --yes --timeout=5m"),
		strings.Fields("delete mop --all"),
		strings.Fields("delete configmap simulated-provider -n hostformat-system"),
		strings.Fields(`patch mach sample-1 sample-2 sample-4 --type=merge -p {"spec":{"host":{"image":"ubuntu-24.04"}}}`),
		strings.Fields(`patch mach sample-3 --type=merge -p {"spec":{"host":{"image":"never-returns"}}}`),
	} {
		if out, err := cluster.Kubectl(ctx, nil, args...); err != nil {
			return fmt.Errorf("kubectl %s: %w: %s", strings.Join(args, " "), err, out)
		}
	}
	return nil
}
