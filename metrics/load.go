package metrics

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// Load describes the stored data, and the requests that found no room.
type Load struct {
	keys, services, limit prometheus.Gauge
	refused               atomic.Uint64
}

func newLoad(reg prometheus.Registerer) *Load {
	stored := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_data_bytes",
		Help: "Size of the data that this agent holds: services with their nodes and checks, or keys and all else.",
	}, []string{"kind"})
	l := &Load{keys: stored.WithLabelValues("keys"), services: stored.WithLabelValues("services")}
	l.limit = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_data_limit_bytes",
		Help: "Size of each kind of data past which the cluster refuses more. 0 if no server states one.",
	})
	reg.MustRegister(stored, l.limit, prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "muster_load_refusals_total",
		Help: "Requests refused because of load, a rate limit or the limit of data.",
	}, func() float64 { return float64(l.refused.Load()) }))
	return l
}

// Set records the sizes in bytes, and the refusals since the start.
func (l *Load) Set(keys, services, limit int, refused uint64) {
	l.keys.Set(float64(keys))
	l.services.Set(float64(services))
	l.limit.Set(float64(limit))
	l.refused.Store(refused)
}
