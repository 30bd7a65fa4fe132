package metrics

import (
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"
)

// labelFilter matches the series that have all of these label values. An empty filter matches every series.
type labelFilter map[string]string

func (s labelFilter) matches(m *dto.Metric) bool {
	return !slices.ContainsFunc(m.GetLabel(), func(l *dto.LabelPair) bool {
		want, selected := s[l.GetName()]
		return selected && want != l.GetValue()
	})
}

// fromStart lists the series of counters and histograms that are exported before their first event.
//
// Errors that people alert on belong here, because increase() and rate() miss the event that creates a series. The other
// entries choose the most common series of their metric.
var fromStart = map[string][]labelFilter{
	"muster_acl_refusals_total": {{"resource": "token", "level": "other", "outcome": "refused"}},
	"muster_dns_queries_total": {
		{"path": string(Slow), "rcode": "SERVFAIL"}, // no other path answers SERVFAIL
		{"path": string(Slow), "type": "A"},         // muster top reports a rate for each rcode that it finds
	},
	"muster_dns_unsigned_total":     {{}},
	"muster_gossip_failures_total":  {{}},
	"muster_gossip_refused_total":   {{}},
	"muster_http_requests_total":    {{"route": "/metrics", "code": "200"}},
	"muster_probe_duration_seconds": {{"kind": "http"}},
	"muster_probe_results_total":    {{"status": "none"}},
	"muster_recursor_tries_total":   {{}},
	"muster_rpc_forwards_total":     {{"result": "ok"}},
}

// dropUnused removes the series of muster's counters and histograms that have counted nothing and are not in fromStart.
// A metric without a series in fromStart keeps its first one. Counts never fall, so a series never disappears again.
func dropUnused(f *dto.MetricFamily) {
	if f.GetType() == dto.MetricType_GAUGE || !strings.HasPrefix(f.GetName(), "muster_") {
		return
	}
	filters := fromStart[f.GetName()]
	listed := func(m *dto.Metric) bool {
		return slices.ContainsFunc(filters, func(s labelFilter) bool { return s.matches(m) })
	}
	var first *dto.Metric
	if !slices.ContainsFunc(f.Metric, listed) {
		first = f.Metric[0] // the library gathers no empty family
	}
	f.Metric = slices.DeleteFunc(f.Metric, func(m *dto.Metric) bool {
		return m.GetCounter().GetValue() == 0 && m.GetHistogram().GetSampleCount() == 0 && m != first && !listed(m)
	})
}
