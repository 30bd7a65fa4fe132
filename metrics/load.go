package metrics

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// Load describes the stored data, and the requests that found no room.
type Load struct {
	keys, services, limit prometheus.Gauge
	refused               atomic.Uint64

	fullest, noRoom prometheus.Gauge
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
	l.fullest = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_room_fullest_ratio",
		Help: "Share of its room that the largest service takes, or the node with the largest own checks. 0 while there are no rooms.",
	})
	l.noRoom = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_room_refused_registrations",
		Help: "Registrations of this agent that the servers refuse now for their size. The catalog lacks them, or has an outdated version.",
	})
	reg.MustRegister(l.fullest, l.noRoom)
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

// SetRooms records the room of each service and the largest use of one in bytes, and how many of this agent's
// registrations have no room.
func (l *Load) SetRooms(room, fullest int64, refused int) {
	ratio := 0.0
	if room > 0 {
		ratio = float64(fullest) / float64(room)
	}

	l.fullest.Set(ratio)
	l.noRoom.Set(float64(refused))
}
