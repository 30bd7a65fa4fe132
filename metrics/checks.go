package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Checks counts this agent's probes, and measures how fast failures reach the catalog and DNS.
type Checks struct {
	states     map[string]prometheus.Gauge
	unprobed   prometheus.Gauge
	turnedAway prometheus.Gauge
	duration   *prometheus.HistogramVec
	results    *prometheus.CounterVec
	applied    prometheus.Observer
	answered   prometheus.Observer
	woken      map[string]prometheus.Counter
}

func newChecks(reg prometheus.Registerer) *Checks {
	states := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_checks",
		Help: "Checks registered with this agent, by status.",
	}, []string{"status"})
	unprobed := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_checks_unprobed",
		Help: "Checks that this agent cannot probe, for example because it may start no more processes. They keep their last status.",
	})
	turnedAway := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_checks_turned_away",
		Help: "Checks of this agent whose database is full, or refuses their login. They keep their last status.",
	})
	duration := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "muster_probe_duration_seconds",
		Help:    "Time one probe took, by kind of check.",
		Buckets: latencyBuckets,
	}, []string{"kind"})
	results := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_probe_results_total",
		Help: "Probes run, by kind of check and result. The status none means that the agent could not run the probe, or that a database turned it away.",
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
	reg.MustRegister(states, unprobed, turnedAway, duration, results, applied, answered, woken)
	c := &Checks{
		states: map[string]prometheus.Gauge{}, duration: duration, results: results, applied: applied, answered: answered,
		woken: map[string]prometheus.Counter{}, unprobed: unprobed, turnedAway: turnedAway,
	}
	for _, by := range []string{"connection", "process", "listener"} {
		c.woken[by] = woken.WithLabelValues(by)
	}
	for _, s := range []string{"passing", "warning", "critical"} {
		c.states[s] = states.WithLabelValues(s)
	}
	c.Kind("other")
	return c
}

// Kind creates the series of a kind of check.
func (c *Checks) Kind(kind string) {
	c.duration.WithLabelValues(kind)
	for _, s := range []string{"passing", "warning", "critical", "none"} {
		c.results.WithLabelValues(kind, s)
	}
}

// Set records how many checks of this agent have each status.
func (c *Checks) Set(passing, warning, critical int) {
	c.states["passing"].Set(float64(passing))
	c.states["warning"].Set(float64(warning))
	c.states["critical"].Set(float64(critical))
}

// SetUnprobed records how many checks this agent cannot probe, and how many more their databases turn away.
func (c *Checks) SetUnprobed(unprobed, turnedAway int) {
	c.unprobed.Set(float64(unprobed))
	c.turnedAway.Set(float64(turnedAway))
}

// Probed records one probe: its kind, its status ("none" if inconclusive) and its duration.
func (c *Checks) Probed(kind, status string, took time.Duration) {
	c.duration.WithLabelValues(kind).Observe(took.Seconds())
	c.results.WithLabelValues(kind, status).Inc()
}

// Woken counts a request for an extra probe. by is "connection", "process" or "listener".
func (c *Checks) Woken(by string) { c.woken[by].Inc() }

// Applied records the time from a check turning critical to the commit of that change.
func (c *Checks) Applied(took time.Duration) { c.applied.Observe(took.Seconds()) }

// Answered records the time from a check turning critical until this agent's DNS omits the instance.
func (c *Checks) Answered(took time.Duration) { c.answered.Observe(took.Seconds()) }

// Guards describes how service guards affect this agent's DNS answers.
type Guards struct {
	brakes    map[string]prometheus.Gauge
	engaged   prometheus.Counter
	instances map[string]prometheus.Gauge
}

func newGuards(reg prometheus.Registerer) *Guards {
	brakes := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_guard_brakes",
		Help: "Services of which too many instances failed together. While the brake is on, DNS keeps the failing ones; lifted, it does not.",
	}, []string{"state"})
	engaged := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "muster_guard_brakes_total",
		Help: "Brakes that started, as seen by this agent.",
	})
	instances := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_guard_instances",
		Help: "Instances that guards track: fallen (recently turned critical) and starting (their weight still grows).",
	}, []string{"state"})
	reg.MustRegister(brakes, engaged, instances)
	g := &Guards{brakes: map[string]prometheus.Gauge{}, engaged: engaged, instances: map[string]prometheus.Gauge{}}
	for _, s := range []string{"on", "lifted"} {
		g.brakes[s] = brakes.WithLabelValues(s)
	}
	for _, s := range []string{"fallen", "starting"} {
		g.instances[s] = instances.WithLabelValues(s)
	}
	return g
}

// Set records the numbers of active and lifted brakes, and of recently failed and slow-starting instances.
func (g *Guards) Set(on, lifted, failed, starting int) {
	g.brakes["on"].Set(float64(on))
	g.brakes["lifted"].Set(float64(lifted))
	g.instances["fallen"].Set(float64(failed))
	g.instances["starting"].Set(float64(starting))
}

// Engaged counts a brake that became active.
func (g *Guards) Engaged() { g.engaged.Inc() }

// Observers describes this agent's external probes.
type Observers struct {
	targets, short, disagreements prometheus.Gauge
	unobserved                    prometheus.Gauge
	recorded                      prometheus.Counter
}

func newObservers(reg prometheus.Registerer, datacenter string) *Observers {
	gauge := func(name, help string) prometheus.Gauge {
		g := prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
		reg.MustRegister(g)
		return g
	}
	o := &Observers{
		targets:       gauge("muster_observer_targets", "Checks of other nodes that this agent observes."),
		short:         gauge("muster_observer_short", "Missing observers of checks in the cluster, because no agent is enabled for this or none has capacity."),
		disagreements: gauge("muster_observer_dissent", "Checks for which the result of this agent differs from that of most observers."),
		recorded: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "muster_observer_commands_total", Help: "Commands with which this agent recorded the status of checks that it observes.",
		}),
		unobserved: prometheus.NewGauge(prometheus.GaugeOpts{
			Name:        "muster_checks_unobserved",
			Help:        "Checks of nodes without an agent that nobody in the datacenter probes. They keep their last status.",
			ConstLabels: prometheus.Labels{"datacenter": datacenter},
		}),
	}
	reg.MustRegister(o.recorded, o.unobserved)
	return o
}

// SetTargets records how many checks this agent observes, and how many observers the cluster lacks.
func (o *Observers) SetTargets(targets, short int) {
	o.targets.Set(float64(targets))
	o.short.Set(float64(short))
}

// SetUnobserved records how many checks of nodes without an agent nobody probes.
func (o *Observers) SetUnobserved(n int) { o.unobserved.Set(float64(n)) }

// SetDisagreements records for how many targets this agent's result differs from the check's status.
func (o *Observers) SetDisagreements(n int) { o.disagreements.Set(float64(n)) }

// Recorded counts applied commands.
func (o *Observers) Recorded(n int) { o.recorded.Add(float64(n)) }
