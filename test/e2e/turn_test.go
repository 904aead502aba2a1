package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"unbounded-cloud.io/hostformat/internal/controllers"
)

// blockedAt starts a rollout, and returns when it drains a host, until the function is called.
func (s scene) blockedAt(rack, host string) (rollout string, unblock func()) {
	unblock = s.slowPod(host, host, nil)
	rollout = newRollout(s.T, s.c, rack, "")
	s.waits(rollout+"-"+host, "PodsTerminating", "")
	return rollout, unblock
}

func TestTurns(t *testing.T) {
	s := newScene(t)
	s.start(nil)
	s.play("resumed before its turn", func(s scene) {
		rack, hosts := s.rack(2)
		rollout, unblock := s.blockedAt(rack, hosts[0])
		s.suspend(rollout+"-"+hosts[1], false)
		s.waits(rollout+"-"+hosts[1], "NotItsTurn", "")
		require.Zero(s, s.wipes(hosts[1]))
		unblock()
		s.counts(rollout, 2, 0, 0)
	})
	s.play("suspended in its turn", func(s scene) {
		rack, hosts := s.rack(2)
		rollout, _ := s.blockedAt(rack, hosts[0])
		s.suspend(rollout+"-"+hosts[0], true)
		s.waits(rollout, "Suspended", rollout+"-"+hosts[0])
		s.delete("machineoperations", rollout+"-"+hosts[0])
		s.counts(rollout, 0, 1, 1)
	})
	s.play("one left out, and a complete one deleted", func(s scene) {
		rack, hosts := s.rack(4)
		rollout, unblock := s.blockedAt(rack, hosts[1])
		s.delete("machineoperations", rollout+"-"+hosts[0])
		s.delete("machineoperations", rollout+"-"+hosts[2])
		unblock()
		s.counts(rollout, 3, 0, 1)
		require.Zero(s, s.wipes(hosts[2]))
	})
	s.play("approved twice, one after the other", func(s scene) {
		rack, _ := s.rack(2)
		first, second := s.planned(inRack(rack)), s.planned(inRack(rack))
		s.suspend(first, false)
		s.counts(first, 2, 0, 0)
		s.suspend(second, false)
		s.counts(second, 0, 0, 2)
	})
	s.play("approved twice, at the same time", func(s scene) {
		rack, hosts := s.rack(3)
		first, unblock := s.blockedAt(rack, hosts[0])
		second := newRollout(s.T, s.c, rack, "")
		s.waits(second, "OtherOperation", first)
		unblock()
		require.Equal(s, "Complete", phase(finished(s.T, s.c, first)))
		require.Equal(s, "Complete", phase(finished(s.T, s.c, second)))
		for _, host := range hosts {
			require.Equal(s, 1, s.wipes(host))
		}
	})
	s.play("a replaced host dies", func(s scene) {
		rack, hosts := s.rack(3)
		rollout, unblock := s.blockedAt(rack, hosts[1])
		s.report(hosts[0], "Unknown", "second")
		s.waits(rollout, "NodeNotReady", hosts[0])
		unblock()
		s.waits(rollout+"-"+hosts[1], "NotItsTurn", "ready again")
		require.Zero(s, s.wipes(hosts[1]))
		s.report(hosts[0], "True", "third")
		s.counts(rollout, 3, 0, 0)
	})
	s.play("a replaced host stays dead", func(s scene) {
		rack, hosts := s.rack(2)
		rollout, _ := s.blockedAt(rack, hosts[1])
		edit(s.T, s.c, rollout, `{"spec":{"parameters":{"nodeTimeout":"1s"}}}`)
		s.report(hosts[0], "False", "second")
		s.counts(rollout, 0, 1, 1)
	})
	s.play("a Machine made again", func(s scene) {
		rack, hosts := s.rack(1)
		rollout, again := s.planned(inRack(rack)), get(s, s.c, "machines", hosts[0])
		s.delete("machines", hosts[0])
		again.SetResourceVersion("")
		s.must(s.c.of("machines").Create(s.Context(), again, metav1.CreateOptions{}))
		s.suspend(rollout, false)
		s.counts(rollout, 0, 1, 0)
	})
	s.play("a Machine without a provider", func(s scene) {
		rack, hosts := s.rack(2)
		s.patch("machines", hosts[1], `{"spec":{"host":{"external":null}}}`)
		rollout := newRollout(s.T, s.c, rack, "")
		s.counts(rollout, 0, 1, 1)
		s.ends(rollout+"-"+hosts[1], "NoProvider", "")
	})
}

// The next host waits until the last one can take its pods, for ten minutes at most.
func TestNextHostWaitsForTheStartup(t *testing.T) {
	s := newScene(t)
	stop := s.start(nil)
	rack, hosts := s.rack(2)
	s.provider.scripts.Store(hosts[0], script{})
	s.slowPod(hosts[0], rack, ofDaemonSet)
	rollout := newRollout(t, s.c, rack, "")
	first := rollout + "-" + hosts[0]
	s.waits(first, "NodeNotReady", "")
	s.patchNode(hosts[0], `{"spec":{"taints":[{"key":"node.cilium.io/agent-not-ready","effect":"NoSchedule"}]}}`)
	s.report(hosts[0], "True", "second")
	s.waits(first, "NodeStarting", "cilium")
	s.uncordoned(hosts[0])
	s.patchNode(hosts[0], `{"spec":{"taints":null}}`)
	s.waits(first, "NodeStarting", "DaemonSet default/d")
	require.Zero(t, s.wipes(hosts[1]))
	stop()
	s.start(func(config *controllers.Config) { config.Clock = later(10 * time.Minute) })
	s.counts(rollout, 2, 0, 0)
}

// The requests for each host do not grow with the fleet, not even after a host was left out.
func TestRequestsPerHost(t *testing.T) {
	s := newScene(t)
	p, requests := newProxy(t, s.c.cluster), map[string]float64{}
	p.judge = func(r *http.Request) fault {
		switch {
		case strings.Contains(r.URL.Path, "/configmaps"), r.URL.Query().Has("watch"): // the first is the provider
		case r.Method != http.MethodGet:
			requests["writes"]++
		case strings.HasSuffix(r.URL.Path, "/machineoperations"), strings.HasSuffix(r.URL.Path, "/machines"), strings.HasSuffix(r.URL.Path, "/nodes"):
			requests["lists"]++
		default:
			requests["reads"]++
		}
		return pass
	}
	p.read = p.judge
	startControllers(t, s.c.cluster, p.kubeconfig, "hostreplace")
	for _, size := range []int{10, 100, 1000}[:roundsOf(1, 3)] {
		rack, hosts := s.rack(size + 1)
		rollout := newRollout(t, s.c, rack, "suspend: true, rollout: {maxConcurrent: 10}, ")
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			require.Equal(t, "Suspended", waiting(get(t, s.c, "machineoperations", rollout)))
		}, 5*patience, 4*interval)
		s.delete("machineoperations", rollout+"-"+hosts[size])
		s.suspend(rollout, false)
		require.EqualValues(t, size, summary(finishedWithin(t, s.c, rollout, 10*patience), "complete"))
		p.mu.Lock()
		reads, writes, lists := requests["reads"]/float64(size), requests["writes"]/float64(size), requests["lists"]
		clear(requests)
		p.mu.Unlock()
		fmt.Printf("requests: %d hosts: %.0f reads and %.0f writes for each, and %.0f lists in all\n", size, reads, writes, lists)
		require.Less(t, reads, 120.0)
		require.Less(t, writes, 45.0)
		require.Less(t, lists, 20.0)
	}
}
