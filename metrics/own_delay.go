package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// SetOwnDelay sets the source of the time in which the agent could not run. Call it before the first scrape.
func (r *Registry) SetOwnDelay(total func() time.Duration) { r.ownDelay = total }

func (r *Registry) newOwnDelay() prometheus.Collector {
	opts := prometheus.CounterOpts{
		Name: "muster_own_delay_seconds_total",
		Help: "Time in which the agent could not run, because it lacked CPU or was paused.",
	}
	return prometheus.NewCounterFunc(opts, func() float64 { return r.ownDelay().Seconds() })
}
