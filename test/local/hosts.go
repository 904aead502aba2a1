package local

import (
	"context"
	"fmt"
)

const host = `
apiVersion: v1
kind: Node
metadata: {name: %[1]s}
status: {conditions: [{type: Ready, status: "True"}], nodeInfo: {bootID: first}}
---
apiVersion: unbounded-cloud.io/v1alpha3
kind: Machine
metadata: {name: %[1]s, labels: {rack: %[2]q}}
spec: {host: {image: %[3]q, provisioningFormat: CloudInit, external: {provider: Simulated, providerID: %[1]s}}}
---`

// AddHosts creates Machines of the provider Simulated with the label rack, and a ready Node for each.
func (c *Cluster) AddHosts(ctx context.Context, rack, image string, names ...string) error {
	var manifest []byte
	for _, name := range names {
		manifest = fmt.Appendf(manifest, host, name, rack, image)
	}
	if out, err := c.Kubectl(ctx, manifest, "create", "-f", "-"); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}
