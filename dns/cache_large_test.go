package dns_test

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/contrib/testkit/testsize"
	"muster/dns"
	"muster/dns/dnstest"
)

// TestLargeOverTCP checks the cache for services of every size, including glue beyond the reach of compression
// pointers. A client must get the same records as on the slow path, and all glue must belong to one of them.
func TestLargeOverTCP(t *testing.T) {
	dnstest.Slow(t)
	synctest.Test(t, testLargeOverTCP)
}

// testLargeOverTCP runs in virtual time, so that the clients' seeds do not change.
func testLargeOverTCP(t *testing.T) {
	state := dnstest.LargeCatalogOf(t, 300, 450, 800, 2500)
	for _, size := range []int{300, 450, 800, 2500} {
		for _, qtype := range []uint16{mdns.TypeSRV, mdns.TypeA, mdns.TypeAAAA} {
			h, alone := dnstest.NewHandler(t, dnstest.LiveSource{State: state}, nil), dnstest.NewHandler(t, dnstest.LiveSource{State: state}, nil)
			dns.LargeFrom(alone, math.MaxInt)
			query := dnstest.PackQuery(t, fmt.Sprintf("s%d.service.consul.", size), qtype, 1232)
			client := netip.MustParseAddr("10.0.0.7")
			out := make([]byte, mdns.MaxMsgSize)
			n, ok := h.NewCacheDriver(false, 1).Answer(out, query, client)
			if !ok {
				t.Errorf("%d instances, %s: not from the cache", size, mdns.TypeToString[qtype])
				continue
			}
			fast, slow := new(mdns.Msg), new(mdns.Msg)
			if err := fast.Unpack(out[:n]); err != nil {
				t.Fatalf("%d instances, %s: %v", size, mdns.TypeToString[qtype], err)
			}
			if err := slow.Unpack(exchange(&dnstest.Writer{From: client}, alone, query)); err != nil {
				t.Fatal(err)
			}
			got, want := sections(fast), sections(slow)
			if !slices.Equal(got[0], want[0]) || fast.Truncated || size < 1000 && len(got[0]) != size {
				t.Errorf("%d instances, %s: %d records, on the slow path %d", size, mdns.TypeToString[qtype], len(got[0]), len(want[0]))
			}
			if more, less := len(want[2]), len(got[2]); less < more*95/100 {
				t.Errorf("%d instances, %s: %d additional records, on the slow path %d", size, mdns.TypeToString[qtype], less, more)
			}
			answers := strings.Join(got[0], "\n")
			for _, rr := range fast.Extra {
				if rr.Header().Rrtype != mdns.TypeOPT && !strings.Contains(answers, strings.ToLower(rr.Header().Name)) {
					t.Fatalf("%d instances, %s: nothing points to %s", size, mdns.TypeToString[qtype], rr)
				}
			}
		}
	}
}

// TestLargeOnce checks that a large response is built once for all workers and for queries with options, and again
// after a change.
func TestLargeOnce(t *testing.T) {
	state := largeCatalog(t, 600)
	h := dnstest.NewHandler(t, dnstest.LiveSource{State: state}, nil)
	caches := []dns.CacheDriver{h.NewCacheDriver(false, 2), h.NewCacheDriver(false, 2), h.NewCacheDriver(true, 1)}
	query, out := dnstest.PackQuery(t, "large.service.consul.", mdns.TypeA, 1232), make([]byte, mdns.MaxMsgSize)
	cookie := new(mdns.Msg).SetQuestion("large.service.consul.", mdns.TypeA)
	cookie.SetEdns0(1232, false)
	cookie.IsEdns0().Option = []mdns.EDNS0{&mdns.EDNS0_COOKIE{Code: mdns.EDNS0COOKIE, Cookie: "0123456789abcdef"}}
	withCookie, err := cookie.Pack()
	if err != nil {
		t.Fatal(err)
	}
	for round := range 4 {
		want := 600 - round%2
		if round > 0 {
			if _, ok := caches[0].Answer(out, query, dnstest.Localhost); !ok { // otherwise it missed the change
				t.Fatalf("round %d: nothing is kept", round)
			}
			change(t, state, round-1)
			if _, ok := caches[0].Answer(out, query, dnstest.Localhost); ok {
				t.Errorf("round %d: a worker rebuilt a large answer itself", round)
			}
		}
		m := new(mdns.Msg)
		if err := m.Unpack(dnstest.Exchange(h, withCookie, false)); err != nil || len(m.Answer) != want || len(m.IsEdns0().Option) != 1 {
			t.Fatalf("round %d: %v, %d records and options %v, want %d records and a cookie", round, err, len(m.Answer), m.IsEdns0().Option, want)
		}
		for i, c := range caches {
			if _, ok := c.Answer(out, query, dnstest.Localhost); !ok {
				t.Fatalf("round %d, worker %d: not from the cache", round, i)
			}
			if dns.CachedBytes(c, query) != dns.CachedBytes(caches[0], query) {
				t.Errorf("round %d, worker %d: it has an answer of its own", round, i)
			}
		}
	}
}

// TestLargePatched changes a large service at random. Each patched response must equal a rebuilt one.
func TestLargePatched(t *testing.T) {
	dnstest.Slow(t)
	const instances = 3600
	state := largeCatalog(t, instances)
	h := dnstest.NewHandler(t, dnstest.LiveSource{State: state}, nil)
	patched := dns.CheckPatches(h, func(what string) { t.Fatalf("%.2000s", what) })
	rng := rand.New(rand.NewPCG(1, 2))
	const rounds = 60
	for range rounds {
		for range rng.IntN(3) {
			i := rng.IntN(instances)
			node, id := fmt.Sprint("n", i%1000), fmt.Sprint("i", i)
			var c command.Command
			switch rng.IntN(6) {
			case 0:
				c = &command.Deregister{Node: node, ServiceID: id}
			case 1:
				c = &command.Deregister{Node: node, CheckID: "c" + id}
			case 2:
				c = &command.Register{Node: catalog.Node{Name: node, Datacenter: "dc1", Address: "10.7.7.7"}, SkipNodeUpdate: rng.IntN(2) == 0, Instance: &catalog.Instance{
					ID: fmt.Sprint("new", i), Name: "large", Port: 80 + i, Address: fmt.Sprintf("10.200.0.%d", i&7), Weights: catalog.Weights{Passing: i % 4},
				}}
			case 3:
				c = &command.Register{Node: catalog.Node{Name: node}, SkipNodeUpdate: true, Checks: []*catalog.Check{{ID: "node", Status: catalog.Critical}}}
			default:
				c = &command.SetStatus{Node: node, CheckID: "c" + id, Status: []catalog.Status{catalog.Critical, catalog.Warning, catalog.Passing}[rng.IntN(3)]}
			}
			if _, err := state.Apply(state.Applied()+1, c); err != nil {
				t.Fatal(err)
			}
		}
		for _, qtype := range []uint16{mdns.TypeA, mdns.TypeAAAA, mdns.TypeSRV} {
			if _, ok := dns.AnswerLarge(h, dnstest.PackQuery(t, "large.service.consul.", qtype, 1232), dnstest.Localhost, false); !ok {
				t.Fatal("not answered")
			}
		}
	}
	if *patched < rounds {
		t.Errorf("%d answers were patched in %d rounds", *patched, rounds)
	}
}

// TestLargeWhileChanging queries from several workers while an instance fails and recovers. No answer may be older than
// the last change before its query.
func TestLargeWhileChanging(t *testing.T) {
	dnstest.Slow(t)
	state := largeCatalog(t, 600)
	h := dnstest.NewHandler(t, dnstest.LiveSource{State: state}, nil)
	query := dnstest.PackQuery(t, "large.service.consul.", mdns.TypeA, 1232)
	first := netip.MustParseAddr("10.1.0.0").AsSlice()
	var begun, applied, checked atomic.Int64 // count changes; after an odd number the first instance is down
	stop := make(chan struct{})
	var workers sync.WaitGroup
	for i := range 4 {
		workers.Go(func() {
			cache, out := h.NewCacheDriver(false, 4), make([]byte, mdns.MaxMsgSize)
			for {
				select {
				case <-stop:
					return
				default:
				}
				before := applied.Load()
				n, ok := cache.Answer(out, query, dnstest.Localhost)
				reply := out[:n]
				if !ok || i == 3 {
					reply = dnstest.Exchange(h, query, false)
				}
				if begun.Load() != before {
					continue // a change in progress may already show
				}
				if has := bytes.Contains(reply, append([]byte{0, 4}, first...)); has == (before%2 == 1) {
					t.Errorf("after %d changes the first instance is answered: %v", before, has)
				}
				checked.Add(1)
			}
		})
	}
	for i := range testsize.Pick(40, 40, 200) {
		begun.Store(int64(i + 1))
		change(t, state, i%2)
		applied.Store(int64(i + 1))
		for seen := checked.Load(); checked.Load() < seen+3; {
			runtime.Gosched()
		}
	}
	close(stop)
	workers.Wait()
}

// largeCatalog returns one service whose instances each have a check.
func largeCatalog(t testing.TB, instances int) *state.State {
	s := state.New()
	var all command.Batch
	for i := range instances {
		id := fmt.Sprint("i", i)
		all.Commands = append(all.Commands, &command.Register{
			Node: catalog.Node{Name: fmt.Sprint("n", i%1000), Datacenter: "dc1", Address: fmt.Sprintf("10.0.%d.%d", i%1000>>8, i&255)},
			Instance: &catalog.Instance{
				ID: id, Name: "large", Port: 80, Weights: catalog.DefaultWeights, Address: fmt.Sprintf("10.%d.%d.%d", 1+i>>16, i>>8&255, i&255),
				TaggedAddresses: map[string]catalog.ServiceAddress{"lan_ipv6": {Address: fmt.Sprintf("2001:db8::%x", i+1)}},
			},
			Checks: []*catalog.Check{{ID: "c" + id, ServiceID: id, Status: catalog.Passing}},
		})
	}
	if _, err := s.Apply(1, &all); err != nil {
		t.Fatal(err)
	}
	return s
}

// BenchmarkLarge answers for a service that does not fit one message: repeatedly, and after one instance has changed.
func BenchmarkLarge(b *testing.B) {
	state := largeCatalog(b, 20000)
	for _, udp := range []bool{false, true} {
		for _, qtype := range []uint16{mdns.TypeSRV, mdns.TypeA, mdns.TypeAAAA} {
			h := dnstest.NewHandler(b, dnstest.LiveSource{State: state}, nil)
			cache, out := h.NewCacheDriver(udp, 1), make([]byte, mdns.MaxMsgSize)
			query := dnstest.PackQuery(b, "large.service.consul.", qtype, 1232)
			ask := func() {
				if _, ok := cache.Answer(out, query, dnstest.Localhost); !ok {
					dnstest.Exchange(h, query, udp)
				}
			}
			name := map[bool]string{false: "TCP", true: "UDP"}[udp] + "/" + mdns.TypeToString[qtype]
			b.Run(name+"/again", func(b *testing.B) {
				ask()
				b.ReportAllocs()
				for b.Loop() {
					ask()
				}
			})
			b.Run(name+"/changed", func(b *testing.B) {
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					change(b, state, i)
					ask()
				}
			})
		}
	}
}

// change toggles one instance's check between critical and passing.
func change(t testing.TB, state *state.State, i int) {
	id := i / 2 % 20000
	c := &command.SetStatus{Node: fmt.Sprint("n", id%1000), CheckID: fmt.Sprint("ci", id), Status: []catalog.Status{catalog.Critical, catalog.Passing}[i%2]}
	if _, err := state.Apply(state.Applied()+1, c); err != nil {
		t.Fatal(err)
	}
}

// A worker patches its own response for a service of medium size, and never misses an exclusion by that.
func TestWorkerPatches(t *testing.T) {
	for instances, wantPatches := range map[int]int{23: 0, 24: 2, 499: 2} {
		rows := catalogOf(t, 1, instances)
		src := newAgentSource(rows)
		a := newAgent(t, src, nil)
		a.useTCP()
		patches := dns.CheckPatches(a.Handler, func(what string) { t.Error(what) })
		entries := rows.Snapshot().Entries("s0")

		setStatus := func(status catalog.Status) func() {
			e := entries[1]
			check := &catalog.Check{ID: "up", ServiceID: e.Instance.ID, Status: status}
			return func() { dnstest.Apply(t, rows, &command.Register{Node: *e.Node, Checks: []*catalog.Check{check}}) }
		}
		exclude := func() { src.Set([]state.Exclusion{{Node: entries[2].Node.Name, ID: entries[2].Instance.ID}}) }

		for i, step := range []struct {
			change  func()
			missing int
		}{
			{func() {}, 0},
			{setStatus(catalog.Passing), 0}, // the catalog lists changed rows only after somebody has asked
			{setStatus(catalog.Critical), 1},
			{exclude, 2},
			{setStatus(catalog.Passing), 1},
		} {
			step.change()
			reply, fast := a.serve(dnstest.PackQuery(t, "s0.service.consul.", mdns.TypeA, 0), dnstest.Localhost)
			if got := len(unpack(t, reply).Answer); !fast || got != instances-step.missing {
				t.Errorf("%d instances, step %d: fast path: %v, %d addresses", instances, i, fast, got)
			}
		}
		if *patches != wantPatches {
			t.Errorf("%d instances: %d patches, want %d", instances, *patches, wantPatches)
		}
	}
}
