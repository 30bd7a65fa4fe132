package metrics

import "github.com/prometheus/client_golang/prometheus"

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
func (g *Guards) Set(on, lifted, fallen, starting int) {
	g.brakes["on"].Set(float64(on))
	g.brakes["lifted"].Set(float64(lifted))
	g.instances["fallen"].Set(float64(fallen))
	g.instances["starting"].Set(float64(starting))
}

// Engaged counts a brake that became active.
func (g *Guards) Engaged() { g.engaged.Inc() }
