package metrics

import (
	"math"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"
)

// Reading holds all series of a registry at one moment, for formats other than Prometheus.
type Reading struct {
	Gauges       []Value
	Counters     []Value
	Observations []Observations // histograms and summaries
}

// Value is one sample, such as that of a gauge or counter.
type Value struct {
	Name   string
	Labels map[string]string // nil without labels
	Value  float64           // always finite
	key    string            // name and labels
}

// Observations holds the totals of a histogram or summary since the start.
type Observations struct {
	Name   string
	Labels map[string]string // nil without labels
	Count  uint64
	Sum    float64 // always finite

	key     string // name and labels
	buckets []bucket
}

// bucket is the cumulative count of observations up to upper.
type bucket struct {
	upper float64
	count uint64
}

// Read collects all series in name order. It omits NaN and infinite values, which few formats can carry.
func (r *Registry) Read() (Reading, error) {
	families, err := r.gatherer().Gather()
	if err != nil {
		return Reading{}, err
	}
	var out Reading
	for _, f := range families {
		for _, m := range f.GetMetric() {
			v := named(f.GetName(), m)
			switch {
			case m.GetGauge() != nil:
				out.Gauges = appendFinite(out.Gauges, v, m.GetGauge().GetValue())
			case m.GetCounter() != nil:
				out.Counters = appendFinite(out.Counters, v, m.GetCounter().GetValue())
			case m.GetHistogram() != nil:
				h := m.GetHistogram()
				out.observed(v, h.GetSampleCount(), h.GetSampleSum(), h.GetBucket())
			case m.GetSummary() != nil:
				s := m.GetSummary()
				out.observed(v, s.GetSampleCount(), s.GetSampleSum(), nil)
			}
		}
	}
	return out, nil
}

// named returns a Value with only the name and labels set. The library sorts labels by name, so the key is stable.
func named(name string, m *dto.Metric) Value {
	v := Value{Name: name}
	key := strings.Builder{}
	key.WriteString(name)
	for _, l := range m.GetLabel() {
		if v.Labels == nil {
			v.Labels = map[string]string{}
		}
		v.Labels[l.GetName()] = l.GetValue()
		key.WriteString("\x00" + l.GetName() + "\x00" + l.GetValue())
	}
	v.key = key.String()
	return v
}

func (r *Reading) observed(v Value, count uint64, sum float64, buckets []*dto.Bucket) {
	if !finite(sum) {
		return
	}
	o := Observations{Name: v.Name, Labels: v.Labels, Count: count, Sum: sum, key: v.key}
	for _, b := range buckets {
		o.buckets = append(o.buckets, bucket{b.GetUpperBound(), b.GetCumulativeCount()})
	}
	r.Observations = append(r.Observations, o)
}

func appendFinite(to []Value, v Value, value float64) []Value {
	if !finite(value) {
		return to
	}
	v.Value = value
	return append(to, v)
}

func finite(f float64) bool { return !math.IsNaN(f) && !math.IsInf(f, 0) }

// Interval holds the changes between two readings.
type Interval struct {
	Gauges   []Value       // values at the end
	Counters []Value       // increases
	Samples  []SampleStats // observations of histograms and summaries
}

// SampleStats summarizes observations. Min, Max and Stddev are estimated from the histogram's buckets. A summary has no
// buckets, so its Min and Max are the mean.
type SampleStats struct {
	Name                  string
	Labels                map[string]string // nil without labels
	Count                 uint64
	Sum, Min, Max, Stddev float64
}

// Since returns the changes since an earlier reading of the same registry. The zero Reading stands for the start.
func (r Reading) Since(before Reading) Interval {
	out := Interval{Gauges: r.Gauges, Counters: slices.Clone(r.Counters)}
	counted := make(map[string]float64, len(before.Counters))
	for _, c := range before.Counters {
		counted[c.key] = c.Value
	}
	for i := range out.Counters {
		c := &out.Counters[i]
		c.Value = max(c.Value-counted[c.key], 0)
	}
	observed := make(map[string]Observations, len(before.Observations))
	for _, o := range before.Observations {
		observed[o.key] = o
	}
	for _, o := range r.Observations {
		out.Samples = append(out.Samples, o.since(observed[o.key]))
	}
	return out
}

func (o Observations) since(before Observations) SampleStats {
	s := SampleStats{Name: o.Name, Labels: o.Labels}
	if o.Count <= before.Count {
		return s
	}
	s.Count, s.Sum = o.Count-before.Count, o.Sum-before.Sum
	mean := s.Sum / float64(s.Count)
	s.Min, s.Max = mean, mean
	var squares float64
	lower, below := math.Min(0, mean), uint64(0) // lower bound of the current bucket, and the observations below it
	for i, b := range o.buckets {
		upTo := b.count
		if len(before.buckets) > i {
			upTo -= before.buckets[i].count
		}
		if n := upTo - below; n > 0 && s.Count > 1 {
			upper := b.upper
			if !finite(upper) {
				upper = math.Max(lower, mean)
			}
			if below == 0 {
				s.Min = math.Min(lower, mean)
			}
			s.Max = math.Max(upper, mean)
			off := (lower+upper)/2 - mean
			squares += float64(n) * off * off
		}
		lower, below = b.upper, upTo
	}
	if below < s.Count && s.Count > 1 && len(o.buckets) > 0 { // observations above the highest bound
		s.Max = math.Max(lower, mean)
		squares += float64(s.Count-below) * (s.Max - mean) * (s.Max - mean)
	}
	if s.Count > 1 {
		s.Stddev = math.Sqrt(squares / float64(s.Count-1))
	}
	return s
}
