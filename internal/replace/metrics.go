package replace

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/operation"
)

var (
	providerCalls = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "hostformat_provider_call_duration_seconds",
		Help:    "Duration of the calls of providers, by provider and method (check, replace, poll).",
		Buckets: prometheus.ExponentialBuckets(0.01, 4, 8),
	}, []string{"provider", "method"})
	waitingDesc = prometheus.NewDesc("hostformat_operations_waiting_seconds",
		"How long the HostReplace operation that waits longest has waited, by reason.", []string{"reason"}, nil)
	unservedDesc = prometheus.NewDesc("hostformat_operations_without_controller",
		"Unfinished HostReplace operations whose provider this process does not have, by provider; 0 for those that it has.", []string{"provider"}, nil)
)

func init() { metrics.Registry.MustRegister(providerCalls) }

// inventory tells of the unfinished operations in the cache at each scrape.
type inventory struct{ *Reconciler }

// Describe names the metrics that Collect makes.
func (i *inventory) Describe(ch chan<- *prometheus.Desc) {
	ch <- waitingDesc
	ch <- unservedDesc
}

// Collect reads the cache. If it does not answer in time, the scrape lacks these metrics.
func (i *inventory) Collect(ch chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	operations, err := operation.Briefs(ctx, i.Cache)
	if err != nil {
		return
	}
	waiting, unserved := map[string]float64{}, map[string]float64{}
	for name := range i.Providers {
		unserved[name] = 0 // another program may report its operations
	}
	for _, op := range operations {
		if op.Kind != v1alpha3.HostReplace || op.Phase.Finished() {
			continue
		}
		if reason := string(op.Waiting); reason != "" {
			waiting[reason] = max(waiting[reason], i.Clock.Now().Sub(op.Since).Seconds())
		}
		if op.Machine == "" {
			continue
		}
		if provider, err := operation.ProviderOf(ctx, i.Cache, op); err == nil && i.Providers[provider] == nil {
			unserved[provider]++
		}
	}
	for reason, seconds := range waiting {
		ch <- prometheus.MustNewConstMetric(waitingDesc, prometheus.GaugeValue, seconds, reason)
	}
	for provider, n := range unserved {
		ch <- prometheus.MustNewConstMetric(unservedDesc, prometheus.GaugeValue, n, provider)
	}
}
