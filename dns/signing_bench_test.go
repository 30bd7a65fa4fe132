package dns_test

import (
	"bytes"
	"sync/atomic"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/dns"
	"muster/dns/dnstest"
)

func TestSignedHitAllocatesNothing(t *testing.T) {
	h := dnstest.NewHandler(t, &signedView{catalogOf(t, 2, 5), newSigning(t)}, nil)
	cache, out := h.NewCacheDriver(true, 1), make([]byte, 1232)
	for _, qtype := range []uint16{mdns.TypeA, mdns.TypeSRV, mdns.TypeAAAA} {
		query := signedQuery(t, "s0.service.consul.", qtype)
		dnstest.Exchange(h, query, true)
		cache.Answer(out, query, dnstest.Localhost)
		hit := func() {
			if _, ok := cache.Answer(out, query, dnstest.Localhost); !ok {
				t.Fatalf("%s: not from the cache", mdns.TypeToString[qtype])
			}
		}
		if n := testing.AllocsPerRun(200, hit); n > 0 {
			t.Errorf("%s: %v allocations", mdns.TypeToString[qtype], n)
		}
	}
}

func BenchmarkSignedHit(b *testing.B) {
	h := dnstest.NewHandler(b, &signedView{catalogOf(b, 1, 3), newSigning(b)}, nil)
	query := signedQuery(b, "s0.service.consul.", mdns.TypeA)
	dnstest.Exchange(h, query, true)
	cache, out := h.NewCacheDriver(true, 1), make([]byte, 1232)
	cache.Answer(out, query, dnstest.Localhost)
	cache.Begin()
	b.ReportAllocs()
	for b.Loop() {
		if _, ok := cache.Again(out, query, dnstest.Localhost); !ok {
			b.Fatal("not from the cache")
		}
	}
}

// BenchmarkHitWhileSigning measures unsigned hits: alone, and while another worker answers a flood of invented names
// without and with DO. The difference between the last two is what signing costs the hits.
func BenchmarkHitWhileSigning(b *testing.B) {
	for _, flood := range []string{"none", "unsigned", "signed"} {
		b.Run("flood="+flood, func(b *testing.B) {
			h := dnstest.NewHandler(b, &signedView{catalogOf(b, 1, 3), newSigning(b)}, nil)
			query := dnstest.PackQuery(b, "s0.service.consul.", mdns.TypeA, 1232)
			cache, out := h.NewCacheDriver(true, 1), make([]byte, 1232)
			cache.Answer(out, query, dnstest.Localhost)
			cache.Begin()
			var stop atomic.Bool
			var denied, refused int
			done := make(chan struct{})
			go func() {
				defer close(done)
				f := newFlood(b, h)
				if flood == "unsigned" {
					f.query[len(f.query)-4] = 0 // DO
				}
				for flood != "none" && !stop.Load() {
					if f.next()[3]&0xf == mdns.RcodeServerFailure {
						refused++
					} else {
						denied++
					}
				}
			}()
			for b.Loop() {
				if _, ok := cache.Again(out, query, dnstest.Localhost); !ok {
					b.Fatal("not from the cache")
				}
			}
			stop.Store(true)
			<-done
			b.ReportMetric(float64(denied)/b.Elapsed().Seconds(), "denied/s")
			b.ReportMetric(float64(refused)/b.Elapsed().Seconds(), "refused/s")
		})
	}
}

// flood queries ever new names with DO set.
type flood struct {
	h          *dns.Handler
	cache      dns.CacheDriver
	query, out []byte
	n          uint64
}

func newFlood(t testing.TB, h *dns.Handler) *flood {
	return &flood{h: h, cache: h.NewCacheDriver(true, 1), query: signedQuery(t, "aaaaaaaaaaaaaaaa.service.consul.", mdns.TypeA), out: make([]byte, 1232)}
}

func (f *flood) next() []byte {
	f.n++
	for i := range 16 {
		f.query[13+i] = 'a' + byte(f.n>>(4*i)&15)
	}
	if n, ok := f.cache.Answer(f.out, f.query, dnstest.Localhost); ok {
		return f.out[:n]
	}
	return dnstest.Exchange(f.h, f.query, true)
}

// TestFloodOfSignatures exhausts the budget for signed denials. The cache must then refuse them exactly as the slow
// path does, while services still get signatures.
func TestFloodOfSignatures(t *testing.T) {
	h := dnstest.NewHandler(t, &signedView{catalogOf(t, 2, 3), newSigning(t)}, nil)
	f := newFlood(t, h)
	refused := func(reply []byte) bool { return reply[3]&0xf == mdns.RcodeServerFailure }
	deadline := time.Now().Add(time.Minute)
	for same := 0; same < 3; {
		if time.Now().After(deadline) {
			t.Fatal("denials are signed without end")
		}
		if !refused(f.next()) {
			continue
		}
		fast, ok := f.cache.Answer(f.out, f.query, dnstest.Localhost)
		slow := dnstest.Exchange(h, f.query, true)
		if !ok || !refused(slow) {
			continue // the budget was refilled
		}
		if got := f.out[:fast]; !bytes.Equal(got, slow) {
			t.Fatalf("refused with\n%x, on the slow path with\n%x", got, slow)
		}
		same++
	}
	if reply := dnstest.Exchange(h, signedQuery(t, "s1.service.consul.", mdns.TypeA), true); refused(reply) {
		t.Error("a service is refused for the sake of names that nobody has")
	}
}
