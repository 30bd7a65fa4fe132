package metrics

import "github.com/prometheus/client_golang/prometheus"

// ACL counts requests that ACLs refuse.
type ACL struct {
	refusals      map[[3]string]prometheus.Counter
	registrations prometheus.Gauge
	resources     labelSet
	levels        labelSet
}

func newACL(reg prometheus.Registerer) *ACL {
	refusals := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "muster_acl_refusals_total",
		Help: "Requests without permission, by the missing permission. With resource token the token is unknown, with results a list was filtered. Reported requests were allowed.",
	}, []string{"resource", "level", "outcome"})
	registrations := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_acl_refused_registrations",
		Help: "Registrations of this agent that ACLs refuse now. The catalog lacks them, or has an outdated version.",
	})
	reg.MustRegister(refusals, registrations)
	a := &ACL{
		registrations: registrations,
		refusals:      map[[3]string]prometheus.Counter{},
		resources:     newLabelSet("acl", "agent", "event", "key", "keyring", "node", "operator", "query", "service", "session", "token", "results"),
		levels:        newLabelSet("read", "list", "write"),
	}
	for resource := range a.resources {
		for level := range a.levels {
			for _, outcome := range []string{"refused", "reported"} {
				a.refusals[[3]string{resource, level, outcome}] = refusals.WithLabelValues(resource, level, outcome)
			}
		}
	}
	return a
}

// Refused counts a request that lacks a level of access to a resource. reported means that it was allowed in
// report-only mode.
func (a *ACL) Refused(resource, level string, reported bool) {
	outcome := "refused"
	if reported {
		outcome = "reported"
	}
	a.refusals[[3]string{a.resources.normalize(resource), a.levels.normalize(level), outcome}].Inc()
}

// SetRefusedRegistrations sets how many registrations of this agent ACLs refuse.
func (a *ACL) SetRefusedRegistrations(n int) { a.registrations.Set(float64(n)) }
