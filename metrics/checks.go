package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Checks counts this agent's probes, and measures how fast failures reach the catalog and DNS.
type Checks struct {
	states   map[string]prometheus.Gauge
	duration map[string]prometheus.Observer
	results  map[string]map[string]prometheus.Counter
	applied  prometheus.Observer
	answered prometheus.Observer
	woken    map[string]prometheus.Counter
	kinds    labelSet
}

func newChecks(reg prometheus.Registerer) *Checks {
	kinds := newLabelSet("http", "tcp", "udp", "grpc", "dns", "icmp", "script", "os_service", "file", "ttl", "alias")
	states := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_checks",
		Help: "Checks registered with this agent, by status.",
	}, []string{"status"})
	duration := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "muster_probe_duration_seconds",
		Help:    "Time one probe took, by kind of check.",
		Buckets: latencyBuckets,
	}, []string{"kind"})
	results := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_probe_results_total",
		Help: "Probes run, by kind of check and the status they saw; none: the agent itself could not look.",
	}, []string{"kind", "status"})
	applied := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "muster_failure_seen_to_applied_seconds",
		Help:    "Time from a check turning critical until the change is committed in the catalog.",
		Buckets: latencyBuckets,
	})
	answered := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "muster_failure_seen_to_answer_seconds",
		Help:    "Time from a check turning critical until this agent's DNS answers without the instance.",
		Buckets: latencyBuckets,
	})
	woken := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_probe_wakes_total",
		Help: "Extra probes between intervals, by cause: a held connection ended, a process exited, or a listening socket closed or opened.",
	}, []string{"by"})
	reg.MustRegister(states, duration, results, applied, answered, woken)
	c := &Checks{
		states: map[string]prometheus.Gauge{}, duration: map[string]prometheus.Observer{},
		results: map[string]map[string]prometheus.Counter{}, applied: applied, answered: answered, kinds: kinds,
		woken: map[string]prometheus.Counter{},
	}
	for _, by := range []string{"connection", "process", "listener"} {
		c.woken[by] = woken.WithLabelValues(by)
	}
	for _, s := range []string{"passing", "warning", "critical"} {
		c.states[s] = states.WithLabelValues(s)
	}
	for k := range kinds {
		c.duration[k] = duration.WithLabelValues(k)
		c.results[k] = map[string]prometheus.Counter{}
		for _, s := range []string{"passing", "warning", "critical", "none"} {
			c.results[k][s] = results.WithLabelValues(k, s)
		}
	}
	return c
}

// Set records how many checks of this agent have each status.
func (c *Checks) Set(passing, warning, critical int) {
	c.states["passing"].Set(float64(passing))
	c.states["warning"].Set(float64(warning))
	c.states["critical"].Set(float64(critical))
}

// Probed records one probe: its kind, its status ("none" if inconclusive) and its duration.
func (c *Checks) Probed(kind, status string, took time.Duration) {
	kind = c.kinds.normalize(kind)
	c.duration[kind].Observe(took.Seconds())
	if n, ok := c.results[kind][status]; ok {
		n.Inc()
	}
}

// Woken counts a request for an extra probe. by is "connection", "process" or "listener".
func (c *Checks) Woken(by string) { c.woken[by].Inc() }

// Applied records the time from a check turning critical to the commit of that change.
func (c *Checks) Applied(took time.Duration) { c.applied.Observe(took.Seconds()) }

// Answered records the time from a check turning critical until this agent's DNS omits the instance.
func (c *Checks) Answered(took time.Duration) { c.answered.Observe(took.Seconds()) }
