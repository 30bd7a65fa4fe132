package metrics

import (
	"cmp"
	"slices"

	dto "github.com/prometheus/client_model/go"
)

// consulNames lists the series that Consul dashboards and alert rules use, each with its source series. Consul reports
// times as summaries in milliseconds.
var consulNames = []struct {
	name, help string
	from       string
	label      string // use only source series that have this label value; empty: all
	kind       dto.MetricType
	scale      float64
}{
	{"consul_autopilot_failure_tolerance", "Servers that may fail; as the leader knows it.", "muster_autopilot_failure_tolerance", "", dto.MetricType_GAUGE, 1},
	{"consul_autopilot_healthy", "1 if all servers are healthy; as the leader knows it.", "muster_autopilot_healthy", "", dto.MetricType_GAUGE, 1},
	{"consul_dns_domain_query", "Milliseconds to answer a question.", "muster_dns_query_duration_seconds", "", dto.MetricType_SUMMARY, 1000},
	{"consul_raft_applied_index", "Last index applied.", "muster_raft_applied_index", "", dto.MetricType_GAUGE, 1},
	{"consul_raft_apply", "Commands committed by this server.", "muster_raft_commit_seconds", "", dto.MetricType_COUNTER, 1},
	{"consul_raft_commitTime", "Milliseconds to commit a command.", "muster_raft_commit_seconds", "", dto.MetricType_SUMMARY, 1000},
	{"consul_raft_last_index", "Last index of the log.", "muster_raft_last_index", "", dto.MetricType_GAUGE, 1},
	{"consul_raft_leader_lastContact", "Milliseconds since the last contact with the leader.", "muster_raft_last_contact_seconds", "", dto.MetricType_SUMMARY, 1000},
	{"consul_raft_peers", "Servers in raft.", "muster_raft_peers", "", dto.MetricType_GAUGE, 1},
	{"consul_raft_state_leader", "Changes of the leader.", "muster_raft_leader_changes_total", "", dto.MetricType_COUNTER, 1},
	{"consul_runtime_alloc_bytes", "Bytes in use.", "go_memstats_alloc_bytes", "", dto.MetricType_GAUGE, 1},
	{"consul_runtime_heap_objects", "Objects in use.", "go_memstats_heap_objects", "", dto.MetricType_GAUGE, 1},
	{"consul_runtime_num_goroutines", "Goroutines.", "go_goroutines", "", dto.MetricType_GAUGE, 1},
	{"consul_runtime_sys_bytes", "Bytes taken from the system.", "go_memstats_sys_bytes", "", dto.MetricType_GAUGE, 1},
	{"consul_serf_member_failed", "Members that failed.", "muster_gossip_failures_total", "lan", dto.MetricType_COUNTER, 1},
	{"consul_serf_member_join", "Members that joined.", "muster_gossip_joins_total", "lan", dto.MetricType_COUNTER, 1},
	{"consul_server_isLeader", "1 on the leader.", "muster_raft_is_leader", "", dto.MetricType_GAUGE, 1},
	{"consul_state_kv_entries", "Keys.", "muster_catalog_rows", "keys", dto.MetricType_GAUGE, 1},
	{"consul_state_nodes", "Nodes.", "muster_catalog_rows", "nodes", dto.MetricType_GAUGE, 1},
	{"consul_state_service_instances", "Instances of services.", "muster_catalog_rows", "instances", dto.MetricType_GAUGE, 1},
}

// quantiles are the same as in Consul's summaries.
var quantiles = []float64{0.5, 0.9, 0.99}

// withConsulNames adds the series of consulNames to families, and sorts them by name.
func withConsulNames(families []*dto.MetricFamily) []*dto.MetricFamily {
	by := map[string]*dto.MetricFamily{}
	for _, f := range families {
		by[f.GetName()] = f
	}
	for _, n := range consulNames {
		f := by[n.from]
		if f == nil {
			continue
		}
		families = append(families, &dto.MetricFamily{
			Name: new(n.name), Help: new(n.help), Type: n.kind.Enum(),
			Metric: []*dto.Metric{summed(f, n.label).as(n.kind, n.scale)},
		})
	}
	slices.SortFunc(families, func(a, b *dto.MetricFamily) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return families
}

// sum is the total of a family over all label values.
type sum struct {
	value   float64
	count   uint64 // histograms only
	buckets map[float64]uint64
}

func summed(f *dto.MetricFamily, label string) sum {
	s := sum{buckets: map[float64]uint64{}}
	for _, m := range f.GetMetric() {
		if label != "" && !slices.ContainsFunc(m.GetLabel(), func(l *dto.LabelPair) bool { return l.GetValue() == label }) {
			continue
		}
		h := m.GetHistogram()
		s.value += m.GetGauge().GetValue() + m.GetCounter().GetValue() + h.GetSampleSum()
		s.count += h.GetSampleCount()
		for _, b := range h.GetBucket() {
			s.buckets[b.GetUpperBound()] += b.GetCumulativeCount()
		}
	}
	return s
}

func (s sum) as(kind dto.MetricType, scale float64) *dto.Metric {
	switch kind {
	case dto.MetricType_COUNTER:
		if len(s.buckets) > 0 {
			s.value = float64(s.count)
		}
		return &dto.Metric{Counter: &dto.Counter{Value: new(s.value * scale)}}
	case dto.MetricType_SUMMARY:
		out := &dto.Summary{SampleCount: new(s.count), SampleSum: new(s.value * scale)}
		for _, q := range quantiles {
			out.Quantile = append(out.Quantile, &dto.Quantile{Quantile: new(q), Value: new(s.quantile(q) * scale)})
		}
		return &dto.Metric{Summary: out}
	}
	return &dto.Metric{Gauge: &dto.Gauge{Value: new(s.value * scale)}}
}

// quantile returns the upper bound of the bucket that holds a quantile. For a gauge it returns the value.
func (s sum) quantile(q float64) float64 {
	if len(s.buckets) == 0 {
		return s.value
	}
	bounds := make([]float64, 0, len(s.buckets))
	for b := range s.buckets {
		bounds = append(bounds, b)
	}
	slices.Sort(bounds)
	if s.count == 0 {
		return 0
	}
	for _, b := range bounds {
		if float64(s.buckets[b]) >= q*float64(s.count) {
			return b
		}
	}
	return bounds[len(bounds)-1]
}
