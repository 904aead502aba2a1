package e2e

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"unbounded-cloud.io/hostformat/internal/controllers"
	"unbounded-cloud.io/hostformat/internal/userdata"
	"unbounded-cloud.io/hostformat/provider"
	"unbounded-cloud.io/hostformat/test/local"
)

// scripted starts an operation for a new host, for which the provider follows a script.
func (s scene) scripted(answers script) (op, host string) {
	host = s.host()
	s.provider.scripts.Store(host, answers)
	return newOperation(s.T, s.c, host), host
}

func reports(progress provider.Progress) script {
	return script{poll: func() provider.Progress { return progress }}
}

func (s scene) says(op, text string) {
	s.Helper()
	s.until(func(t *assert.CollectT) { require.Contains(t, message(get(t, s.c, "machineoperations", op)), text) })
}

func TestAfterTheCall(t *testing.T) {
	s := newScene(t)
	s.start(nil)
	s.play("a lost answer", func(s scene) {
		op, host := s.scripted(script{replace: func() error { return errors.New("timeout") }})
		s.waits(op, "ProviderFailing", "may be wiped")
		s.suspend(op, true)
		s.waits(op, "Suspended", "may be wiped")
		s.patch("machines", host, `{"spec":{"host":{"external":{"providerID":"elsewhere"}}}}`)
		s.suspend(op, false)
		s.ends(op, "MachineChanged", "may be wiped")
		require.True(s, nodeOf(s, s.c, host).Spec.Unschedulable)
	})
	s.play("a reboot between two attempts", func(s scene) {
		op, host := s.scripted(script{replace: func() error { return provider.Refused(errors.New("busy")) }})
		s.waits(op, "ProviderFailing", "busy")
		s.suspend(op, true)
		s.waits(op, "Suspended", "")
		s.report(host, "True", "rebooted")
		s.provider.scripts.Store(host, script{})
		s.suspend(op, false)
		s.waits(op, "NodeNotReady", "has not booted again")
	})
	for method, answers := range map[string]script{
		"replace": {replace: func() error { panic("nil pointer") }},
		"poll":    {poll: func() provider.Progress { panic("nil pointer") }},
	} {
		s.play("a panic in "+method, func(s scene) {
			op, _ := s.scripted(answers)
			s.waits(op, "ProviderFailing", "panic in "+method+": nil pointer")
		})
	}
	s.play("the old host is down", func(s scene) {
		var down atomic.Bool
		op, host := s.scripted(script{poll: func() provider.Progress {
			return provider.Progress{State: provider.Running, Message: "erasing", OldHostDown: down.Load()}
		}})
		s.slowPod(host, host, ofDaemonSet)
		s.says(op, "erasing")
		require.True(s, s.podExists(host))
		down.Store(true)
		s.until(func(t *assert.CollectT) { require.False(t, s.podExists(host)) })
		require.Equal(s, corev1.ConditionUnknown, nodeOf(s, s.c, host).Status.Conditions[0].Status)
	})
	s.play("the Node is deleted", func(s scene) {
		host := s.host()
		s.patchNode(host, `{"metadata":{"labels":{"team":"db"}},"spec":{"taints":[{"key":"db","effect":"NoSchedule"}]}}`)
		s.provider.scripts.Store(host, script{})
		op := newOperation(s.T, s.c, host)
		s.waits(op, "NodeNotReady", "")
		require.Equal(s, "true", nodeOf(s, s.c, host).Annotations["cluster-autoscaler.kubernetes.io/scale-down-disabled"])
		require.NoError(s, s.core.Nodes().Delete(s.Context(), host, metav1.DeleteOptions{}))
		s.join(host, "second")
		s.ends(op, "Done", "")
		require.Equal(s, "db", nodeOf(s, s.c, host).Labels["team"])
		require.Contains(s, nodeOf(s, s.c, host).Spec.Taints, corev1.Taint{Key: "db", Effect: corev1.TaintEffectNoSchedule})
	})
	s.play("given up, and repaired", func(s scene) {
		op, host := s.scripted(reports(provider.Progress{State: provider.Running, Message: "erasing"}))
		s.says(op, "erasing")
		s.delete("machineoperations", op)
		s.says(op, "ends when the provider is done")
		s.provider.scripts.Store(host, script{})
		s.until(func(t *assert.CollectT) {
			_, err := s.c.of("machineoperations").Get(s.Context(), op, metav1.GetOptions{})
			require.True(t, apierrors.IsNotFound(err), "%v", err)
		})
		require.True(s, nodeOf(s, s.c, host).Spec.Unschedulable)
		s.provider.scripts.Delete(host)
		repair := newOperation(s.T, s.c, host)
		s.ends(repair, "Done", "")
		s.uncordoned(host)
		history, _, _ := unstructured.NestedSlice(get(s, s.c, "machines", host).Object, "status", "history", "replacements")
		require.Len(s, history, 2)
		require.Subset(s, history[0], map[string]any{"operation": repair, "image": "img-m", "back": true})
		require.Subset(s, history[1], map[string]any{"operation": op, "back": false})
	})
}

// A provider quotes a token, also after a restart of the controller and after the token was renewed.
func TestProviderQuotesASecret(t *testing.T) {
	s := newScene(t)
	const token = "abcdef.0123456789abcdef"
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: uniqueName(), Labels: map[string]string{userdata.SecretLabel: "shared"}}, StringData: map[string]string{"token": token}}
	s.must(s.core.Secrets("default").Create(t.Context(), secret, metav1.CreateOptions{}))
	template, err := userdata.Parse(fmt.Sprintf("#cloud-config\nruncmd:\n  - join {{secret %q \"token\"}}\n", secret.Name))
	require.NoError(t, err)
	configure := func(config *controllers.Config) { config.UserData, config.UserDataSecrets = template, "default" }
	quotes := func(when string) script {
		return reports(provider.Progress{State: provider.Running, Message: when + "=" + token})
	}

	stop := s.start(configure)
	op, host := s.scripted(quotes("first"))
	s.says(op, "first=[redacted]")
	called := time.Now()
	stop()
	s.provider.scripts.Store(host, quotes("restarted"))
	stop = s.start(configure)
	s.says(op, "restarted=[redacted]")
	s.until(func(t *assert.CollectT) { require.Greater(t, time.Now().Unix(), called.Unix()) }) // stored times have whole seconds
	secret.StringData["token"] = "something-else"
	s.must(s.core.Secrets("default").Update(t.Context(), secret, metav1.UpdateOptions{}))
	s.provider.scripts.Store(host, quotes("renewed"))
	s.says(op, "renewed=[redacted]")
	stop()
	s.start(configure)
	s.says(op, "is not shown")
}

// What nobody watches shows in the metrics that the alerts use.
func TestMetricsForAlerts(t *testing.T) {
	s := newScene(t)
	s.c.deleteAll(t)
	host := s.host()
	s.patch("machines", host, `{"spec":{"host":{"external":{"provider":"Gone"}}}}`)
	stop := startInProcess(t, s.c.cluster, map[string]provider.Provider{"Gone": &instantly{}}, nil)
	s.waits(newOperation(t, s.c, host), "NodeNotReady", "")
	stop()
	s.patch("machines", host, `{"spec":{"host":{"external":{"provider":"Simulated"}}}}`)
	newOperation(t, s.c, "no-such-machine")
	newRollout(t, s.c, "none", "")
	address, err := local.FreeAddress()
	require.NoError(t, err)
	startControllers(t, s.c.cluster, s.c.cluster.Kubeconfig, "hostreplace", "--metrics-bind-address="+address)
	scraper := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}} // the process makes its own certificate
	for _, line := range []string{`hostformat_operations_without_controller{provider="Gone"} 1`, `hostformat_operations_finished_total{phase="Failed"} 2`} {
		s.play(line, func(s scene) {
			s.until(func(t *assert.CollectT) {
				answer, err := scraper.Get("https://" + address + "/metrics")
				require.NoError(t, err)
				defer answer.Body.Close()
				text, err := io.ReadAll(answer.Body)
				require.NoError(t, err)
				require.True(t, strings.Contains(string(text), line+"\n"))
			})
		})
	}
}
