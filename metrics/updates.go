package metrics

import "github.com/prometheus/client_golang/prometheus"

// Updates counts dynamic updates of the DNS zones. A nil Updates does nothing.
type Updates struct {
	results map[string]prometheus.Counter
	kinds   labelSet
}

func newUpdates(reg prometheus.Registerer) *Updates {
	kinds := newLabelSet("made", "refused", "repeated", "failed")
	return &Updates{kinds: kinds, results: newCounters(reg, "muster_dns_updates_total",
		"Dynamic DNS updates that this server answered as the leader: made, refused, repeated (the same message again, which changes nothing) or failed.",
		"result", kinds)}
}

// Answered counts an update: "made", "refused", "repeated" or "failed".
func (u *Updates) Answered(result string) {
	if u != nil {
		u.results[u.kinds.normalize(result)].Inc()
	}
}
