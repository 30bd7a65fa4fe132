package metrics

import "github.com/prometheus/client_golang/prometheus"

// Unsigned is the reason why an answer could not be signed.
type Unsigned string

// The possible reasons.
const (
	UnsignedBusy     Unsigned = "busy"      // the signing budget is exhausted
	UnsignedNoServer Unsigned = "no_server" // this agent has no private key, and no server signed the answer
	UnsignedError    Unsigned = "error"     // details are in the log
)

func newUnsigned(reg prometheus.Registerer) map[Unsigned]prometheus.Counter {
	vec := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_dns_unsigned_total",
		Help: "Questions that got SERVFAIL because their answer could not be signed (DNSSEC), by reason.",
	}, []string{"reason"})
	reg.MustRegister(vec)
	out := map[Unsigned]prometheus.Counter{}
	for _, why := range []Unsigned{UnsignedBusy, UnsignedNoServer, UnsignedError} {
		out[why] = vec.WithLabelValues(string(why))
	}
	return out
}

// Unsigned counts one answer that could not be signed.
func (d *DNS) Unsigned(why Unsigned) { d.unsigned[why].Inc() }
