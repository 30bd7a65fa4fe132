package top

import (
	"math"
	"time"
)

// Rates describes the queries between two samples.
type Rates struct {
	Elapsed  time.Duration // time between the samples
	Queries  float64       // per second
	ByRcode  map[string]float64
	Cached   float64 // share of answers from the cache; NaN without queries
	P50, P99 float64 // latency in seconds; NaN without queries
}

// ratesBetween returns the rates from a to b. It returns false if the samples cannot be compared, as after a restart.
func ratesBetween(a, b *Sample) (Rates, bool) {
	took := b.At.Sub(a.At)
	if took <= 0 || len(a.Metrics.Buckets) != len(b.Metrics.Buckets) {
		return Rates{}, false
	}
	r := Rates{Elapsed: took, ByRcode: map[string]float64{}}
	seconds, total := took.Seconds(), 0.0
	for rcode, n := range b.Metrics.Queries {
		since := n - a.Metrics.Queries[rcode]
		if since < 0 {
			return Rates{}, false
		}
		total += since
		r.ByRcode[rcode] = since / seconds
	}
	r.Queries = total / seconds
	r.Cached = (b.Metrics.Cached - a.Metrics.Cached) / total // NaN without queries
	buckets := make([]Bucket, len(b.Metrics.Buckets))
	for i, u := range b.Metrics.Buckets {
		buckets[i] = Bucket{u.Seconds, u.Count - a.Metrics.Buckets[i].Count}
	}
	r.P50, r.P99 = quantile(buckets, 0.5), quantile(buckets, 0.99)
	return r, true
}

// quantile estimates a quantile from a histogram by linear interpolation. In the last, unbounded bucket it returns the
// lower bound.
func quantile(buckets []Bucket, q float64) float64 {
	if len(buckets) == 0 || buckets[len(buckets)-1].Count <= 0 {
		return math.NaN()
	}
	rank := q * buckets[len(buckets)-1].Count
	var below Bucket
	for _, b := range buckets {
		if b.Count < rank {
			below = b
			continue
		}
		if math.IsInf(b.Seconds, 1) {
			return below.Seconds
		}
		return below.Seconds + (b.Seconds-below.Seconds)*(rank-below.Count)/(b.Count-below.Count)
	}
	return below.Seconds
}
