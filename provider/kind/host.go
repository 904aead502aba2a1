package kind

import (
	"slices"
	"strconv"
	"strings"

	"unbounded-cloud.io/hostformat/provider"
)

const (
	workerLabel = "io.x-k8s.kind.role=worker"
	keyLabel    = "io.unbounded-cloud.hostformat.key"
	fenceLabel  = "io.unbounded-cloud.hostformat.fence"
	// separator stands between host and fence in a temporary name. kind allows no "_" in names.
	separator = "_"
)

// host has the containers of one worker. There are others only during a replacement.
type host struct {
	newest container
	others []container
}

// hostsOf groups containers by the name of their host.
func hostsOf(containers []container) map[string]host {
	hosts := map[string]host{}
	for _, c := range containers {
		if len(c.Names) == 0 {
			continue // it is being removed
		}
		name, _, _ := strings.Cut(strings.TrimPrefix(c.Names[0], "/"), separator)
		h, found := hosts[name]
		switch {
		case !found:
			h.newest = c
		// A delayed call can use a temporary name again after its first container was renamed.
		case c.fence() > h.newest.fence(), c.fence() == h.newest.fence() && !c.temporary():
			h.newest, h.others = c, append(h.others, h.newest)
		default:
			h.others = append(h.others, c)
		}
		hosts[name] = h
	}
	return hosts
}

// container is an item of docker's list.
type container struct {
	ID, State string
	Names     []string
	Labels    map[string]string
}

func (c container) key() string { return c.Labels[keyLabel] }

// fence is 0 for a container that kind has created.
func (c container) fence() int64 {
	fence, _ := strconv.ParseInt(c.Labels[fenceLabel], 10, 64)
	return fence
}

func (c container) temporary() bool {
	return slices.ContainsFunc(c.Names, func(name string) bool { return strings.Contains(name, separator) })
}

func temporaryName(r provider.Replacement) string {
	return r.ProviderID + separator + strconv.FormatInt(r.Fence, 10)
}

func labelsOf(r provider.Replacement) map[string]string {
	return map[string]string{keyLabel: r.Key, fenceLabel: strconv.FormatInt(r.Fence, 10)}
}
