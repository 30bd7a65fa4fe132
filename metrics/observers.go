package metrics

import "github.com/prometheus/client_golang/prometheus"

// Observers describes this agent's external probes.
type Observers struct {
	targets, short, disagreements prometheus.Gauge
	recorded                      prometheus.Counter
}

func newObservers(reg prometheus.Registerer) *Observers {
	gauge := func(name, help string) prometheus.Gauge {
		g := prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
		reg.MustRegister(g)
		return g
	}
	o := &Observers{
		targets:       gauge("muster_observer_targets", "Checks of other nodes that this agent observes."),
		short:         gauge("muster_observer_short", "Missing observers of checks in the cluster, because no agent is enabled for this or none has capacity."),
		disagreements: gauge("muster_observer_dissent", "Checks for which this agent sees another status than most of their observers."),
		recorded: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "muster_observer_commands_total", Help: "Commands with which this agent recorded the status of checks that it observes.",
		}),
	}
	reg.MustRegister(o.recorded)
	return o
}

// SetTargets records how many checks this agent observes, and how many observers the cluster lacks.
func (o *Observers) SetTargets(targets, short int) {
	o.targets.Set(float64(targets))
	o.short.Set(float64(short))
}

// SetDisagreements records for how many targets this agent's result differs from the check's status.
func (o *Observers) SetDisagreements(n int) { o.disagreements.Set(float64(n)) }

// Recorded counts applied commands.
func (o *Observers) Recorded(n int) { o.recorded.Add(float64(n)) }
