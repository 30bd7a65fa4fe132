package metrics

import (
	"math"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestRead(t *testing.T) {
	r := withUnused()
	r.DNS.Query(Slow, "A", "NOERROR", 3*time.Second)
	r.DNS.Query(Hit, "A", "NOERROR", time.Second)
	r.Catalog.Set(1, 2, 3, 4, 99)
	r.Catalog.Behind(7, 2*time.Second)
	odd := prometheus.NewGauge(prometheus.GaugeOpts{Name: "odd", Help: "No number."})
	odd.Set(math.NaN())
	r.reg.MustRegister(odd)

	got, err := r.Read()
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]float64{}
	for _, v := range append(got.Gauges, got.Counters...) {
		values[v.Name+v.Labels["type"]+v.Labels["rcode"]+v.Labels["path"]+v.Labels["table"]] = v.Value
	}
	for _, o := range got.Observations {
		values[o.Name+" count"], values[o.Name+" sum"] = float64(o.Count), o.Sum
	}
	for name, want := range map[string]float64{
		"muster_dns_queries_totalANOERRORhit": 1, "muster_dns_queries_totalANOERRORslow": 1, "muster_dns_queries_totalANOERRORmiss": 0, "muster_catalog_index": 99, "muster_catalog_rowschecks": 3,
		"muster_catalog_behind_entries": 7, "muster_catalog_behind_seconds": 2,
		"muster_dns_query_duration_seconds count": 2, "muster_dns_query_duration_seconds sum": 4,
	} {
		if have, ok := values[name]; !ok || have != want {
			t.Errorf("%s is %v (%t), want %v", name, have, ok, want)
		}
	}
	if _, ok := values["odd"]; ok {
		t.Error("a value that is not a number was not left out")
	}
}

func TestSince(t *testing.T) {
	r := New(Build{Version: "v"})
	read := func() Reading {
		t.Helper()
		got, err := r.Read()
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	r.DNS.Query(Hit, "A", "NOERROR", time.Millisecond)
	r.DNS.Query(Slow, "A", "NOERROR", time.Second)
	before := read()
	r.DNS.Query(Hit, "A", "NOERROR", time.Millisecond)
	r.DNS.Query(Slow, "A", "NOERROR", time.Millisecond)
	r.DNS.Query(Slow, "A", "NOERROR", time.Second)
	r.DNS.Query(Slow, "A", "NOERROR", 1000*time.Second) // beyond all buckets
	r.Catalog.Set(1, 2, 3, 4, 99)

	rose := func(i Interval) (hits, slow, index float64) {
		for _, c := range i.Counters {
			if c.Name == "muster_dns_queries_total" && c.Labels["type"] == "A" && c.Labels["rcode"] == "NOERROR" {
				switch c.Labels["path"] {
				case "hit":
					hits = c.Value
				case "slow":
					slow = c.Value
				}
			}
		}
		for _, g := range i.Gauges {
			if g.Name == "muster_catalog_index" {
				index = g.Value
			}
		}
		return hits, slow, index
	}
	spread := func(i Interval) SampleStats {
		for _, s := range i.Samples {
			if s.Name == "muster_dns_query_duration_seconds" && s.Count > 0 {
				return s
			}
		}
		return SampleStats{}
	}
	after := read()
	i := after.Since(before)
	if hits, slow, index := rose(i); hits != 1 || slow != 3 || index != 99 {
		t.Errorf("rose by %v and %v, index %v", hits, slow, index)
	}
	s := spread(i)
	if s.Count < 3 || s.Sum < 1001 || s.Min > 0.001 || s.Max < s.Sum/float64(s.Count) || s.Stddev <= 0 || s.Stddev > 1001 {
		t.Errorf("spread %+v", s)
	}
	if hits, slow, _ := rose(after.Since(Reading{})); hits != 2 || slow != 4 {
		t.Errorf("since the start %v and %v", hits, slow)
	}
	if s := spread(read().Since(after)); s.Count != 0 {
		t.Errorf("empty interval: %+v", s)
	}
}

func TestStatsOfOneSample(t *testing.T) {
	o := Observations{Count: 3, Sum: 7, buckets: []bucket{{1, 2}, {10, 3}}}
	if got := o.since(Observations{Count: 2, Sum: 2, buckets: []bucket{{1, 2}, {10, 2}}}); got.Count != 1 || got.Min != 5 || got.Max != 5 || got.Stddev != 0 {
		t.Errorf("%+v", got)
	}
	two := Observations{Count: 2, Sum: 6, buckets: []bucket{{1, 1}, {10, 2}}}
	if got := two.since(Observations{}); got.Min != 0 || got.Max != 10 || got.Stddev <= 0 {
		t.Errorf("%+v", got)
	}
}
