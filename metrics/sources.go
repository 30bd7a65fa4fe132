package metrics

import "github.com/prometheus/client_golang/prometheus"

// Sources describes where this agent's services come from, and whether each source is in sync.
type Sources struct {
	current, services *prometheus.GaugeVec
}

// SourceReading is the state of the sources of one kind.
type SourceReading struct {
	Current  bool
	Services int
}

func newSources(reg prometheus.Registerer) *Sources {
	vec := func(name, help string) *prometheus.GaugeVec {
		v := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{"source"})
		reg.MustRegister(v)
		return v
	}
	s := &Sources{
		current:  vec("muster_source_current", "1 while the catalog follows a source of this agent, else 0: config files, the HTTP API, and containers and consul where they are watched."),
		services: vec("muster_source_services", "Service instances that came from a source of this agent."),
	}
	s.Set(map[string]SourceReading{"file": {Current: true}, "http": {Current: true}})
	return s
}

// Set replaces the series of all sources, by kind.
func (s *Sources) Set(all map[string]SourceReading) {
	s.current.Reset()
	s.services.Reset()
	for kind, r := range all {
		current := 0.0
		if r.Current {
			current = 1
		}
		s.current.WithLabelValues(kind).Set(current)
		s.services.WithLabelValues(kind).Set(float64(r.Services))
	}
}
