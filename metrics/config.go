package metrics

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// Config describes the agent's config files.
type Config struct {
	mistakes         prometheus.Gauge
	wrongFile        *prometheus.GaugeVec
	missingListeners prometheus.Gauge
}

func newConfig(reg prometheus.Registerer) *Config {
	c := &Config{
		mistakes: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "muster_config_mistakes",
			Help: "Mistakes that the last start or reload has found in the config files. 0 once a reload succeeds.",
		}),
		wrongFile: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "muster_config_wrong_file",
			Help: "1 for the file with the first mistake that the last start or reload has found. 0 without a label if there is none.",
		}, []string{"file"}),
		missingListeners: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "muster_config_missing_listeners",
			Help: "Configured addresses for DNS and HTTP on which the agent does not listen, and templates that give no address.",
		}),
	}
	reg.MustRegister(c.mistakes, c.wrongFile, c.missingListeners)
	c.SetMistakes(0, "")
	return c
}

// SetMissingListeners sets the number of addresses on which the agent does not listen.
func (c *Config) SetMissingListeners(n int) { c.missingListeners.Set(float64(n)) }

// SetMistakes sets the number of mistakes, and the file with the first one. That is empty if none is known.
func (c *Config) SetMistakes(n int, file string) {
	c.mistakes.Set(float64(n))

	c.wrongFile.Reset()
	c.wrongFile.WithLabelValues(strings.ToValidUTF8(file, "?")).Set(boolValue(file != ""))
}
