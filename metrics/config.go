package metrics

import "github.com/prometheus/client_golang/prometheus"

// Config describes the agent's config files.
type Config struct {
	mistakes         prometheus.Gauge
	missingListeners prometheus.Gauge
}

func newConfig(reg prometheus.Registerer) *Config {
	c := &Config{
		mistakes: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "muster_config_mistakes",
			Help: "Mistakes that the last start or reload has found in the config files. 0 once a reload succeeds.",
		}),
		missingListeners: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "muster_config_missing_listeners",
			Help: "Configured addresses for DNS and HTTP on which the agent does not listen, and templates that give no address.",
		}),
	}
	reg.MustRegister(c.mistakes, c.missingListeners)
	return c
}

// SetMissingListeners sets the number of addresses on which the agent does not listen.
func (c *Config) SetMissingListeners(n int) { c.missingListeners.Set(float64(n)) }

// SetMistakes sets the number of mistakes.
func (c *Config) SetMistakes(n int) { c.mistakes.Set(float64(n)) }
