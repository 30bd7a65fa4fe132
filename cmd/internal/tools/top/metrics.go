package top

import (
	"math"
	"strconv"
	"time"

	"muster/catalog/api"
	"muster/metrics"
)

// Sample is an agent's status and metrics at one moment.
type Sample struct {
	At   time.Time // when the agent answered
	Self *api.AgentSelf
	// Raft lists the servers. It is nil if no server answered.
	Raft *api.RaftConfiguration
	// FailedServers names the servers that gossip has declared failed, in order.
	FailedServers []string
	Metrics       Metrics
	// Exceptions is nil if the agent does not say what is in its DNS.
	Exceptions *api.DNSExceptions
	// Err is set if the sample failed.
	Err error
}

// Metrics holds the agent's metrics that top shows.
type Metrics struct {
	Queries       map[string]float64 // queries answered since the agent started, by rcode
	Cached        float64            // queries answered from the cache
	Buckets       []Bucket           // latency histogram, by increasing bound
	Alive         float64            // members of the LAN pool
	Failed        float64
	Term          float64 // raft term; 0 on clients
	LastIndex     float64 // of the raft log
	CatalogIndex  float64 // catalog index
	BehindEntries float64 // how far the catalog is behind
	BehindSeconds float64
	NoLeader      bool // the agent knows none now, whichever it knew last
}

// Bucket counts the queries that took at most Seconds.
type Bucket struct {
	Seconds float64 // +Inf in the last one
	Count   float64
}

// ParseMetrics picks the metrics that top shows from the Prometheus text format. A missing series counts as 0.
func ParseMetrics(text []byte) (Metrics, error) {
	values, err := metrics.ParseText(text)
	if err != nil {
		return Metrics{}, err
	}
	f := Metrics{Queries: map[string]float64{}}
	single := map[string]*float64{
		"muster_raft_term": &f.Term, "muster_raft_last_index": &f.LastIndex, "muster_catalog_index": &f.CatalogIndex,
		"muster_catalog_behind_entries": &f.BehindEntries, "muster_catalog_behind_seconds": &f.BehindSeconds,
	}
	for _, v := range values {
		labels, value := v.Labels, v.Value
		switch v.Name {
		case "muster_dns_queries_total":
			f.Queries[labels["rcode"]] += value
			if labels["path"] == "hit" || labels["path"] == "negative" {
				f.Cached += value
			}
		case "muster_dns_query_duration_seconds_bucket":
			if le, err := strconv.ParseFloat(labels["le"], 64); err == nil {
				f.Buckets = append(f.Buckets, Bucket{le, value})
			}
		case "muster_leader_known":
			f.NoLeader = value == 0
		case "muster_gossip_members":
			switch labels["pool"] + " " + labels["status"] {
			case "lan alive":
				f.Alive = value
			case "lan failed":
				f.Failed = value
			}
		default:
			if to := single[v.Name]; to != nil {
				*to = value
			}
		}
	}
	return f, nil
}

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
