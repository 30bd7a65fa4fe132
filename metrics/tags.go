package metrics

import "github.com/prometheus/client_golang/prometheus"

// Tags describes the exclusive tags that several instances claim.
type Tags struct{ conflicts *prometheus.GaugeVec }

// TagConflict is an exclusive tag that two instances claim. Holder and Rival have the form NODE/ID.
type TagConflict struct{ Service, Tag, Holder, Rival string }

// maxTagConflicts bounds the series, because users choose their labels.
const maxTagConflicts = 100

func newTags(reg prometheus.Registerer) *Tags {
	t := &Tags{prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_tag_conflict",
		Help: "1 for each healthy instance that claims an exclusive tag which another has, for at most 100. A series without labels is always 0.",
	}, []string{"service", "tag", "holder", "rival"})}
	reg.MustRegister(t.conflicts)
	t.Set(nil)
	return t
}

// Set replaces the series of all conflicts.
func (t *Tags) Set(conflicts []TagConflict) {
	t.conflicts.Reset()
	t.conflicts.WithLabelValues("", "", "", "").Set(0)
	for _, c := range conflicts[:min(len(conflicts), maxTagConflicts)] {
		t.conflicts.WithLabelValues(c.Service, c.Tag, c.Holder, c.Rival).Set(1)
	}
}
