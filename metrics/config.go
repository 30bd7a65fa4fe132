package metrics

import "github.com/prometheus/client_golang/prometheus"

// Config describes the agent's config files.
type Config struct{ mistakes prometheus.Gauge }

func newConfig(reg prometheus.Registerer) *Config {
	c := &Config{prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_config_mistakes",
		Help: "Mistakes that the last start or reload has found in the config files. 0 once a reload succeeds.",
	})}
	reg.MustRegister(c.mistakes)
	return c
}

// SetMistakes sets the number of mistakes.
func (c *Config) SetMistakes(n int) { c.mistakes.Set(float64(n)) }
