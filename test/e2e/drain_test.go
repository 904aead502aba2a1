package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestDrainRules(t *testing.T) {
	s := newScene(t)
	s.start(nil)
	s.play("a kubelet that is not ready", func(s scene) {
		host := s.host()
		end := s.slowPod(host, host, nil)
		op := newOperation(s.T, s.c, host)
		s.waits(op, "PodsTerminating", host)
		for _, ready := range []string{"False", "Unknown"} {
			s.report(host, ready, "first")
			s.stillWaits(op, "PodsTerminating")
		}
		end()
		s.ends(op, "Done", "")
	})
	s.play("attached volumes", func(s scene) {
		host := s.host()
		s.must(s.c.cluster.Kubectl(s.Context(), fmt.Appendf(nil, `---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: %[1]s}, spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1}, csi: {driver: x, volumeHandle: logs}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %[1]s}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1}}, volumeName: %[1]s}}`, host), "create", "-f", "-"))
		s.slowPod(host, host, func(pod *corev1.Pod) {
			ofDaemonSet(pod)
			pod.Spec.Volumes = []corev1.Volume{{Name: "a", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: host}}}}
		})
		s.patchNode(host, `{"status":{"volumesAttached":[{"name":"kubernetes.io/csi/x^logs"},{"name":"kubernetes.io/csi/x^db"}]}}`, "status")
		op := newOperation(s.T, s.c, host)
		s.waits(op, "VolumesAttached", "x^db")
		s.patchNode(host, `{"status":{"volumesAttached":[{"name":"kubernetes.io/csi/x^logs"}]}}`, "status")
		s.ends(op, "Done", "")
	})
	s.play("a refused eviction", func(s scene) {
		host := s.host()
		for _, name := range []string{host + "-a", host + "-b"} {
			newPod(s.T, s.c, host, name, 0, nil)
			s.must(clientsetOf(s, s.c).PolicyV1().PodDisruptionBudgets("default").Create(s.Context(), &policyv1.PodDisruptionBudget{
				ObjectMeta: metav1.ObjectMeta{Name: name},
				Spec:       policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": host + "-a"}}},
			}, metav1.CreateOptions{}))
		}
		s.waits(newOperation(s.T, s.c, host), "EvictionRefused", host+"-a cannot be evicted: This pod has more than one")
		require.False(s, s.podExists(host+"-b"))
	})
	s.play("a pod that tolerates the cordon comes back", func(s scene) {
		host := s.host()
		tolerant := func(pod *corev1.Pod) {
			pod.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
		}
		end, created := s.slowPod(host, host+"-1", tolerant), time.Now()
		op := newOperation(s.T, s.c, host)
		s.waits(op, "PodsTerminating", host+"-1")
		s.until(func(t *assert.CollectT) { require.Greater(t, time.Now().Unix(), created.Unix()) }) // creation times have whole seconds
		s.slowPod(host, host+"-2", tolerant)
		end()
		s.ends(op, "Done", "")
	})
	for _, bootID := range []string{"first", "rebooted"} {
		s.play("pods return between two attempts, boot "+bootID, func(s scene) {
			host := s.host()
			s.provider.scripts.Store(host, script{replace: func() error { return errors.New("the host is being inspected") }})
			op := newOperation(s.T, s.c, host)
			s.waits(op, "ProviderFailing", "")
			s.report(host, "True", bootID)
			s.patchNode(host, `{"spec":{"unschedulable":false}}`)
			s.slowPod(host, host, nil)
			s.waits(op, "PodsTerminating", host)
			s.stillWaits(op, "PodsTerminating")
			require.True(s, nodeOf(s, s.c, host).Spec.Unschedulable)
		})
	}
}

// A process that is paused between two attempts does not drain a host that another one has brought back.
func TestOvertakenDrain(t *testing.T) {
	s := newScene(t)
	stop := s.start(nil)
	op, host := s.scripted(script{replace: func() error { return errors.New("timeout") }})
	s.waits(op, "ProviderFailing", "")
	stop()

	var reads, patches atomic.Int32
	p, resumed := newProxy(t, s.c.cluster), make(chan struct{})
	resume := sync.OnceFunc(func() { close(resumed) })
	defer resume()
	p.judge = func(r *http.Request) fault {
		if ofNode := strings.HasSuffix(r.URL.Path, "/nodes/"+host); ofNode && r.Method == http.MethodGet {
			reads.Add(1)
			<-resumed
		} else if ofNode {
			patches.Add(1)
		}
		return pass
	}
	p.read = p.judge
	startControllers(t, s.c.cluster, p.kubeconfig, "hostreplace")
	s.until(func(t *assert.CollectT) { require.Positive(t, reads.Load()) })
	s.provider.scripts.Delete(host)
	s.start(nil)
	s.ends(op, "Done", "")
	newPod(t, s.c, host, host, 0, nil)
	resume()
	s.until(func(t *assert.CollectT) { require.EqualValues(t, 2, patches.Load(), "it cordons, and undoes that") })
	s.uncordoned(host)
	require.True(t, s.podExists(host))
}
