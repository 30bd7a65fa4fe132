package metrics

import (
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Certs holds the expiry times of this agent's certificates.
type Certs struct {
	server, https, dns prometheus.Gauge
}

func newCerts(reg prometheus.Registerer) *Certs {
	vec := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_certificate_expiry_timestamp_seconds",
		Help: "Unix time at which the certificate in use expires, by door; NaN where there is none.",
	}, []string{"door"})
	reg.MustRegister(vec)
	c := &Certs{server: vec.WithLabelValues("server"), https: vec.WithLabelValues("https"), dns: vec.WithLabelValues("dns")}
	c.Set(time.Time{}, time.Time{}, time.Time{})
	return c
}

// Set records when the certificates of the server port, HTTPS and encrypted DNS expire. The zero time means no
// certificate.
func (c *Certs) Set(server, https, dns time.Time) {
	c.server.Set(unixOrNone(server))
	c.https.Set(unixOrNone(https))
	c.dns.Set(unixOrNone(dns))
}

// unixOrNone returns NaN for the zero time. NaN triggers no alert, whereas 0 would look like an expired certificate.
func unixOrNone(t time.Time) float64 {
	if t.IsZero() {
		return math.NaN()
	}
	return float64(t.Unix())
}
