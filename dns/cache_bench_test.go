package dns_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// catalogOf returns a state with the services s0, s1, ..., each with the given number of instances.
func catalogOf(t testing.TB, services, instances int) *state.State {
	s := state.New()
	for i := range services {
		var all command.Batch
		for k := range instances {
			n := i*instances + k
			all.Commands = append(all.Commands, &command.Register{
				Node: catalog.Node{Name: fmt.Sprint("n", n%1000), Datacenter: "dc1", Address: "10.0.0.1"},
				Instance: &catalog.Instance{
					ID: fmt.Sprint("i", n), Name: fmt.Sprint("s", i), Port: 80, Weights: catalog.DefaultWeights,
					Address: fmt.Sprintf("10.%d.%d.%d", n>>16&255, n>>8&255, n&255),
				},
			})
		}
		if _, err := s.Apply(s.Applied()+1, &all); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// TestHitAllocatesNothing covers every kind of cached response, also after unrelated catalog changes.
func TestHitAllocatesNothing(t *testing.T) {
	t.Run("ACLs off", func(t *testing.T) { hitAllocatesNothing(t, nil) })
	t.Run("ACLs on", func(t *testing.T) { hitAllocatesNothing(t, dnstest.ReadToken(t, readsAll)) })
}

func hitAllocatesNothing(t *testing.T, access *resolve.Access) {
	h := dnstest.NewHandler(t, &aclSource{dnstest.LiveSource{State: catalogOf(t, 2, 50)}, access}, func(c *resolve.Config) { c.UDPAnswerLimit = 20 })
	cache, out := h.NewCacheDriver(true, 1), make([]byte, 1232)
	for _, q := range []struct {
		name  string
		qtype uint16
		size  uint16
	}{
		{"s0.service.consul.", mdns.TypeA, 1232}, {"s1.service.consul.", mdns.TypeSRV, 1232}, {"S1.service.consul.", mdns.TypeSRV, 0},
		{"none.service.consul.", mdns.TypeA, 1232}, {"n1.node.consul.", mdns.TypeA, 0}, {"0a000001.addr.consul.", mdns.TypeA, 0},
	} {
		for _, query := range [][]byte{dnstest.PackQuery(t, q.name, q.qtype, q.size), withOptions(t, q.name, q.qtype, usualOptions...)} {
			cache.Answer(out, query, dnstest.Localhost)
			hit := func() {
				if _, ok := cache.Answer(out, query, dnstest.Localhost); !ok {
					t.Fatalf("%x: not from the cache", query)
				}
			}
			if n := testing.AllocsPerRun(200, hit); n > 0 {
				t.Errorf("%x: %v allocations", query, n)
			}
		}
	}
}

// usualOptions are a cookie and a client subnet.
var usualOptions = []mdns.EDNS0{queryOptions[0], queryOptions[2]}

// withOptions returns a query with RD and EDNS options.
func withOptions(t testing.TB, name string, qtype uint16, options ...mdns.EDNS0) []byte {
	return dnstest.PackQueryWith(t, name+" "+mdns.TypeToString[qtype], func(m *mdns.Msg) {
		m.RecursionDesired, m.SetEdns0(1232, false).IsEdns0().Option = true, options
	})
}

// BenchmarkHitWithOptions asks for one name, without and with options.
func BenchmarkHitWithOptions(b *testing.B) {
	h := dnstest.NewHandler(b, dnstest.LiveSource{State: catalogOf(b, 1, 3)}, nil)
	for name, options := range map[string][]mdns.EDNS0{"none": nil, "cookie": usualOptions[:1], "subnet": usualOptions[1:]} {
		b.Run(name, func(b *testing.B) { benchmarkQuery(b, h, withOptions(b, "s0.service.consul.", mdns.TypeA, options...)) })
	}
}

// benchmarkQuery repeats one query, as one batch.
func benchmarkQuery(b *testing.B, h *dns.Handler, query []byte) {
	cache, out := h.NewCacheDriver(true, 1), make([]byte, 1232)
	cache.Begin()
	b.ReportAllocs()
	for b.Loop() {
		if _, ok := cache.Again(out, query, dnstest.Localhost); !ok {
			b.Fatal("not from the cache")
		}
	}
}

// benchmarkHits queries the services in turn, as one batch.
func benchmarkHits(b *testing.B, services, instances int, qtype uint16, change func(*resolve.Config)) {
	benchmarkHitsOf(b, dnstest.LiveSource{State: catalogOf(b, services, instances)}, services, qtype, change)
}

func benchmarkHitsOf(b *testing.B, src resolve.Source, services int, qtype uint16, change func(*resolve.Config)) {
	h := dnstest.NewHandler(b, src, change)
	queries := make([][]byte, services)
	for i := range queries {
		queries[i] = dnstest.PackQuery(b, fmt.Sprintf("s%d.service.consul.", i*7919%services), qtype, 1232)
	}
	cache, out := h.NewCacheDriver(true, 1), make([]byte, 1232)
	for _, q := range queries {
		cache.Answer(out, q, dnstest.Localhost)
	}
	cache.Begin()
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		if n, ok := cache.Again(out, queries[i], dnstest.Localhost); !ok || n == 0 {
			b.Fatal("not from the cache")
		}
		if i++; i == services {
			i = 0
		}
	}
}

func BenchmarkHit(b *testing.B)          { benchmarkHits(b, 1000, 3, mdns.TypeA, nil) }
func BenchmarkHitSRV(b *testing.B)       { benchmarkHits(b, 1000, 3, mdns.TypeSRV, nil) }
func BenchmarkHit10kNames(b *testing.B)  { benchmarkHits(b, 10000, 10, mdns.TypeA, nil) }
func BenchmarkHit100kNames(b *testing.B) { benchmarkHits(b, 100000, 1, mdns.TypeA, nil) }

// BenchmarkHitByToken is BenchmarkHit without and with ACLs. Permissions are checked when a response is built, so all
// variants should cost the same.
func BenchmarkHitByToken(b *testing.B) {
	state := dnstest.LiveSource{State: catalogOf(b, 1000, 3)}
	for _, c := range []struct {
		name   string
		access *resolve.Access
	}{{"off", nil}, {"all", dnstest.ReadToken(b, readsAll)}, {"some", dnstest.ReadToken(b, "service:s* node:n*")}} {
		b.Run(c.name, func(b *testing.B) { benchmarkHitsOf(b, &aclSource{state, c.access}, 1000, mdns.TypeA, nil) })
	}
}

// BenchmarkHitOfMany selects from services of very different sizes. A reply's size is bounded, so its cost must be too.
// The limit of 3 selects by weight.
func BenchmarkHitOfMany(b *testing.B) {
	for _, n := range []int{100, 1000, 10000} {
		b.Run(fmt.Sprint("fill/", n), func(b *testing.B) { benchmarkHits(b, 1, n, mdns.TypeA, nil) })
	}
	for _, n := range []int{1, 3, 100, 10000} {
		b.Run(fmt.Sprint("three/", n), func(b *testing.B) {
			benchmarkHits(b, 1, n, mdns.TypeA, func(c *resolve.Config) { c.ARecordLimit = 3 })
		})
	}
}

// benchmarkOnce queries distinct names, made by varying the leading run of 'a'.
func benchmarkOnce(b *testing.B, name string, services, instances int) {
	h := dnstest.NewHandler(b, dnstest.LiveSource{State: catalogOf(b, services, instances)}, nil)
	cache, out := h.NewCacheDriver(true, 1), make([]byte, 1232)
	query := dnstest.PackQuery(b, name, mdns.TypeA, 1232)
	const header = 12 // its random ID may contain an 'a'
	first := header + bytes.IndexByte(query[header:], 'a')
	cache.Begin()
	b.ReportAllocs()
	for b.Loop() {
		at := first
		for ; query[at] == 'z'; at++ {
			query[at] = 'a'
		}
		query[at]++
		if _, ok := cache.Again(out, query, dnstest.Localhost); !ok {
			b.Fatal("not from the cache")
		}
	}
}

// BenchmarkMiss queries empty non-terminals that clients can invent.
func BenchmarkMiss(b *testing.B) { benchmarkOnce(b, "_aaaaaaaaaaaa.service.consul.", 1000, 3) }

// BenchmarkNXDomain asks for names that do not exist.
func BenchmarkNXDomain(b *testing.B) {
	for _, name := range []string{"aaaaaaaaaaaa.service.consul.", "s1aaaaaaaaaaaa.service.consul.", "aaaaaaaaaaaa.node.consul.", "_aaaaaaaaaaaa._tcp.consul.", "aaaaaaaaaaaa.consul."} {
		b.Run(name, func(b *testing.B) { benchmarkOnce(b, name, 1000, 3) })
	}
	b.Run("tag of 1000", func(b *testing.B) { benchmarkOnce(b, "aaaaaaaaaaaa.s1.service.consul.", 3, 1000) })
	b.Run("of100k", func(b *testing.B) { benchmarkOnce(b, "aaaaaaaaaaaa.service.consul.", 10000, 10) })
}

// BenchmarkSlowPath measures what a cache hit saves.
func BenchmarkSlowPath(b *testing.B) {
	h := dnstest.NewHandler(b, dnstest.LiveSource{State: catalogOf(b, 1000, 3)}, nil)
	query, w := dnstest.PackQuery(b, "s7.service.consul.", mdns.TypeA, 1232), &dnstest.Writer{From: dnstest.Localhost, OverUDP: true}
	b.ReportAllocs()
	for b.Loop() {
		w.Replies = w.Replies[:0]
		h.ServeWire(b.Context(), w, query)
	}
}

// fleetCatalog returns the service web with one instance on each node. The rows have what agents register.
func fleetCatalog(b *testing.B, instances int) *state.State {
	s := state.New()
	for i := range instances {
		ip := fmt.Sprintf("10.%d.%d.%d", i>>16, i>>8&255, i&255)
		if _, err := s.Apply(s.Applied()+1, &command.Register{
			Node: catalog.Node{
				Name: fmt.Sprint("host-", i), Datacenter: "dc1", Address: ip, Meta: map[string]string{"rack": "r1"},
				TaggedAddresses: map[string]string{"lan": ip, "lan_ipv4": ip, "wan": ip, "wan_ipv4": ip},
			},
			Instance: &catalog.Instance{ID: "web", Name: "web", Port: 80, Tags: []string{"v1"}, Weights: catalog.DefaultWeights},
			Checks: []*catalog.Check{
				{ID: "serfHealth", Name: "Serf Health Status", Status: catalog.Passing, Output: "Agent alive and reachable"},
				{ID: "service:web", ServiceID: "web", Name: "Service 'web' check", Status: catalog.Passing, Output: "TCP connect " + ip + ":80: Success"},
			},
		}); err != nil {
			b.Fatal(err)
		}
	}
	return s
}

// BenchmarkMissAfterChange asks for a service after one of its instances has failed or recovered. The change is not
// timed. With 500 instances or more, "patched" and "rebuilt" differ.
func BenchmarkMissAfterChange(b *testing.B) {
	for _, n := range []int{6, 100, 1000, 10000} {
		rows := fleetCatalog(b, n)
		for how, largeFrom := range map[string]int{"patched": 500, "rebuilt": n + 1} {
			if n < largeFrom && how == "patched" {
				continue
			}
			b.Run(fmt.Sprint(n, "/", how), func(b *testing.B) {
				h := dnstest.NewHandler(b, dnstest.LiveSource{State: rows}, nil)
				dns.LargeFrom(h, largeFrom)
				cache, out, query := h.NewCacheDriver(true, 1), make([]byte, 1232), dnstest.PackQuery(b, "web.service.consul.", mdns.TypeA, 0)
				b.ReportAllocs()
				var asking time.Duration // stopping the benchmark's own timer takes longer than a miss
				for i := 0; b.Loop(); i++ {
					status := []catalog.Status{catalog.Critical, catalog.Passing}[i%2]
					if _, err := rows.Apply(rows.Applied()+1, &command.SetStatus{Node: "host-1", CheckID: "service:web", Status: status}); err != nil {
						b.Fatal(err)
					}
					began := time.Now()
					if _, ok := cache.Answer(out, query, dnstest.Localhost); !ok {
						dnstest.Exchange(h, query, true)
					}
					asking += time.Since(began)
				}
				b.ReportMetric(float64(asking.Nanoseconds())/float64(b.N), "ns/op")
			})
		}
	}
}
