package dns_test

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/state"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/metrics"
)

// meteredCache is a cache with its metrics.
type meteredCache struct {
	t     *testing.T
	cache dns.CacheDriver
	reg   *metrics.Registry
}

func newMeteredCache(t *testing.T, src resolve.Source, change func(*resolve.Config)) (*meteredCache, *dns.Handler) {
	t.Helper()
	cfg := resolve.DefaultConfig()
	if change != nil {
		change(&cfg)
	}
	reg := metrics.New(metrics.Build{})
	h, err := dns.NewHandler(cfg, src, dns.Deps{Metrics: reg.DNS})
	if err != nil {
		t.Fatal(err)
	}
	return &meteredCache{t, h.NewCacheDriver(true, 1), reg}, h
}

// answer returns the cached answer's records as text, or else its rcode. It returns "" if the query needs the slow
// path.
func (d *meteredCache) answer(ask string) string {
	d.t.Helper()
	m := new(mdns.Msg)
	dnstest.Question(d.t, m, ask)
	query, err := m.Pack()
	if err != nil {
		d.t.Fatal(err)
	}
	out := make([]byte, 1232)
	n, ok := d.cache.Answer(out, query, dnstest.Localhost)
	if !ok {
		return ""
	}
	if err := m.Unpack(out[:n]); err != nil {
		d.t.Fatal(err)
	}
	var texts []string
	for _, rr := range m.Answer {
		texts = append(texts, strings.Join(strings.Fields(rr.String())[4:], " "))
	}
	if len(texts) == 0 {
		texts = []string{mdns.RcodeToString[m.Rcode]}
	}
	return strings.Join(texts, ", ")
}

// ask is answer, but also returns the path: "hit", "negative" or "miss". It reads the whole registry, which takes some
// milliseconds.
func (d *meteredCache) ask(ask string) (answer, path string) {
	d.t.Helper()
	before := d.paths()
	if answer = d.answer(ask); answer == "" {
		return "", ""
	}
	d.cache.FlushMetrics()
	for path, n := range d.paths() {
		if n > before[path] {
			return answer, path
		}
	}
	d.t.Fatalf("%s: answered and not counted", ask)
	return "", ""
}

// paths returns the number of answers by path.
func (d *meteredCache) paths() map[string]float64 {
	r, err := d.reg.Read()
	if err != nil {
		d.t.Fatal(err)
	}
	out := map[string]float64{}
	for _, c := range r.Counters {
		if c.Name == "muster_dns_queries_total" {
			out[c.Labels["path"]] += c.Value
		}
	}
	return out
}

// TestVisibleAtOnce checks that the next answer shows a change, and that unrelated answers stay cached.
func TestVisibleAtOnce(t *testing.T) {
	dnstest.Slow(t)
	node := func(name, address string) catalog.Node {
		return catalog.Node{Name: name, Address: address, Datacenter: "dc1"}
	}
	check := func(node, id, service string, s catalog.Status) command.Command {
		return &command.Register{Node: catalog.Node{Name: node}, SkipNodeUpdate: true, Checks: []*catalog.Check{{ID: id, ServiceID: service, Status: s}}}
	}
	instance := func(id, name, address string) command.Command {
		return &command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Instance: &catalog.Instance{ID: id, Name: name, Address: address, Weights: catalog.DefaultWeights}}
	}
	for _, c := range []struct {
		ask, before string
		change      command.Command
		after       string
		others      []string // queries that must stay cached
	}{
		{"web.service.consul. A", "10.1.0.1", check("n1", "c", "w1", catalog.Critical), "NXDOMAIN", []string{"db.service.consul. A", "n1.node.consul. A", "plain.service.consul. A", "none.service.consul. A"}},
		{"web.service.consul. A", "10.1.0.1", instance("w1", "web", "10.1.0.9"), "10.1.0.9", []string{"db.service.consul. A", "n1.node.consul. A", "none.service.consul. A"}},
		{"web.service.consul. A", "10.1.0.1", &command.Deregister{Node: "n1", ServiceID: "w1"}, "NXDOMAIN", []string{"db.service.consul. A"}},
		{"far.service.consul. A", "web.service.consul., 10.1.0.1", instance("w1", "web", "10.1.0.9"), "web.service.consul., 10.1.0.9", nil},
		{"plain.service.consul. A", "10.0.0.1", &command.Register{Node: node("n1", "10.0.0.7")}, "10.0.0.7", []string{"db.service.consul. A", "n2.node.consul. A"}},
		{"plain.service.consul. A", "10.0.0.1", check("n1", "serfHealth", "", catalog.Critical), "NXDOMAIN", []string{"db.service.consul. A", "n1.node.consul. A"}},
		{"plain.service.consul. SRV", "1 1 9 n1.node.dc1.consul.", check("n1", "serfHealth", "", catalog.Critical), "NXDOMAIN", nil},
		{"new.service.consul. A", "NXDOMAIN", instance("x", "new", "10.3.0.1"), "10.3.0.1", []string{"web.service.consul. A", "n9.node.consul. A"}},
		{"n1.node.consul. A", "10.0.0.1", &command.Register{Node: node("n1", "10.0.0.7")}, "10.0.0.7", []string{"n2.node.consul. A"}},
		{"n1.node.consul. TXT", `"a=1"`, &command.Register{Node: node("n1", "10.0.0.1")}, "NOERROR", []string{"db.service.consul. A"}},
		{"n9.node.consul. A", "NXDOMAIN", &command.Register{Node: node("n9", "10.0.0.9")}, "10.0.0.9", []string{"db.service.consul. A"}},
		{"below.node.consul. A", "NXDOMAIN", &command.Register{Node: node("a.below", "10.0.0.9")}, "NOERROR", []string{"db.service.consul. A"}},
		{"1.0.1.10.in-addr.arpa. PTR", "web.service.dc1.consul.", check("n1", "c", "w1", catalog.Critical), "NOERROR", []string{"1.0.2.10.in-addr.arpa. PTR"}},
		{"1.0.1.10.in-addr.arpa. PTR", "web.service.dc1.consul.", instance("w1", "web", "10.1.0.2"), "NXDOMAIN", nil},
		{"2.0.1.10.in-addr.arpa. PTR", "NXDOMAIN", instance("w1", "web", "10.1.0.2"), "web.service.dc1.consul.", nil},
		{"1.0.1.10.in-addr.arpa. PTR", "web.service.dc1.consul.", check("n1", "serfHealth", "", catalog.Critical), "NOERROR", nil},
		{"1.0.0.10.in-addr.arpa. PTR", "n1.node.dc1.consul.", &command.Register{Node: node("n1", "10.0.0.7")}, "NXDOMAIN", nil},
		{"web.service.consul. A", "10.1.0.1", &command.SetKey{Key: []byte("k")}, "10.1.0.1", []string{"web.service.consul. A", "none.service.consul. A"}},
	} {
		s := dnstest.Catalog(t, dnstest.SmallWorld)
		d, _ := newMeteredCache(t, dnstest.LiveSource{State: s}, nil)
		got, path := d.ask(c.ask)
		first, again := "miss", "hit"
		if c.before == "NXDOMAIN" && !strings.Contains(c.ask, "PTR") {
			first, again = "negative", "negative"
		}
		if got != c.before || path != first {
			t.Errorf("%s: first %q by %s, want %q", c.ask, got, path, c.before)
		}
		for _, o := range c.others {
			d.ask(o)
		}
		if got, path := d.ask(c.ask); got != c.before || path != again {
			t.Errorf("%s: again %q by %s, want %q", c.ask, got, path, c.before)
		}
		dnstest.Apply(t, s, c.change)
		if got, _ := d.ask(c.ask); got != c.after {
			t.Errorf("%s after %+v: %q, want %q", c.ask, c.change, got, c.after)
		}
		for _, o := range c.others {
			if got, path := d.ask(o); path != "hit" && (path != "negative" || got != "NXDOMAIN") {
				t.Errorf("%s after %+v: %q by %q, want a hit", o, c.change, got, path)
			}
		}
	}
}

// A service without healthy instances is cached as NXDOMAIN until an update writes a record below it.
func TestDenialEndsWithRecordBelow(t *testing.T) {
	s := dnstest.Catalog(t, dnstest.SmallWorld)
	d, _ := newMeteredCache(t, dnstest.LiveSource{State: s}, nil)
	const ask = "down.service.consul. A"
	if got := []string{d.answer(ask), d.answer(ask)}; got[0] != "NXDOMAIN" || got[1] != "NXDOMAIN" {
		t.Errorf("before the update: %q", got)
	}
	dnstest.Apply(t, s, &command.ChangeRecords{Checked: true, Put: []dynamic.Record{{
		ID:  dynamic.ID{Owner: dynamic.MakeName([]string{"_acme-challenge", "down", "service"}, false), Type: mdns.TypeTXT, Data: []byte("\x01x")},
		Key: "k", Written: time.Unix(1, 0), TTL: 60,
	}}})
	if got := d.answer(ask); got != "NOERROR" {
		t.Errorf("after the update: %s, want NOERROR", got)
	}
}

// TestNoOldAnswerAfterApply changes an address repeatedly during concurrent queries. A query that starts after a change
// must not get an older address.
func TestNoOldAnswerAfterApply(t *testing.T) {
	s := dnstest.Catalog(t, dnstest.SmallWorld)
	_, h := newMeteredCache(t, dnstest.LiveSource{State: s}, nil)
	var mu sync.RWMutex // guards applied
	applied := uint32(0)
	done := make(chan struct{})
	var workers sync.WaitGroup
	for range 4 {
		workers.Go(func() {
			cache, out := h.NewCacheDriver(true, 4), make([]byte, 1232)
			query := dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 0)
			for {
				select {
				case <-done:
					return
				default:
				}
				mu.RLock()
				lowest := applied
				mu.RUnlock()
				n, ok := cache.Answer(out, query, dnstest.Localhost)
				if !ok {
					t.Error("not answered")
					return
				}
				if got := binary.BigEndian.Uint32(out[n-4:]); got < 11<<24+lowest && lowest > 0 {
					t.Errorf("answered %d after %d was applied", got-11<<24, lowest)
					return
				}
			}
		})
	}
	for i := range uint32(3000) {
		var a [4]byte
		binary.BigEndian.PutUint32(a[:], 11<<24+i+1)
		dnstest.Apply(t, s, &command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Instance: &catalog.Instance{
			ID: "w1", Name: "web", Address: netip.AddrFrom4(a).String(), Weights: catalog.DefaultWeights,
		}})
		mu.Lock()
		applied = i + 1
		mu.Unlock()
	}
	close(done)
	workers.Wait()
}

// TestUnusableViews checks that the cache leaves a view that gives SERVFAIL to the slow path.
func TestUnusableViews(t *testing.T) {
	s := dnstest.Catalog(t, dnstest.SmallWorld)
	v := resolve.View{Snapshot: s.Snapshot(), Ready: true}
	src := &adjustable{v}
	d, _ := newMeteredCache(t, src, nil)
	d.ask("web.service.consul. A")
	for name, view := range map[string]resolve.View{
		"not ready": {}, "too old": {Snapshot: v.Snapshot, Ready: true, Age: resolve.DefaultConfig().MaxStale + 1},
	} {
		src.view = view
		if got, path := d.ask("web.service.consul. A"); path != "" {
			t.Errorf("%s: %q by %s", name, got, path)
		}
	}
	src.view = v
	if _, path := d.ask("web.service.consul. A"); path != "hit" {
		t.Error("nothing is left of the answer")
	}
	// Another state has its own watches, so the cache must be cleared.
	src.view.Snapshot = dnstest.Catalog(t, "node n1 10.0.0.1\nservice n1 web addr=10.9.9.9").Snapshot()
	if got, _ := d.ask("web.service.consul. A"); got != "10.9.9.9" {
		t.Errorf("another catalog: %s", got)
	}
}

type adjustable struct{ view resolve.View }

func (a *adjustable) View() resolve.View { return a.view }

// TestNameServersAreReshuffled checks that answers whose randomness the cache cannot replay are not cached.
func TestNameServersAreReshuffled(t *testing.T) {
	d, _ := newMeteredCache(t, dnstest.LiveSource{State: dnstest.Catalog(t, dnstest.World+"\nnode srv2 10.0.0.2\nservice srv2 consul port=8300\n")}, nil)
	if got, path := d.ask("consul. NS"); path != "" {
		t.Errorf("%q by %s", got, path)
	}
	if _, path := d.ask("consul. SOA"); path != "" {
		t.Errorf("SOA with two servers by %s", path)
	}
	if got, path := d.ask("ns.consul. A"); path != "miss" {
		t.Errorf("%q by %q", got, path)
	}
}

// TestBothFamiliesAreCached checks that NODATA for the other family is kept like an answer, unless the name is invented.
func TestBothFamiliesAreCached(t *testing.T) {
	h := dnstest.NewHandler(t, dnstest.LiveSource{State: catalogOf(t, 1, 1)}, nil)
	cache, out := h.NewCacheDriver(true, 1), make([]byte, 1232)
	for name, want := range map[string]bool{"s0.service.consul.": true, "n0.node.consul.": true, "0a000001.addr.consul.": false} {
		query := dnstest.PackQuery(t, name, mdns.TypeAAAA, 1232)
		if cache.Answer(out, query, dnstest.Localhost); cache.Has(query) != want {
			t.Errorf("%s: NODATA is in the main table: %t", name, !want)
		}
	}
}

// TestInventedNamesEvictNothing floods the cache with invented names. Catalog answers must stay, and the size limit
// must hold.
func TestInventedNamesEvictNothing(t *testing.T) {
	dnstest.Slow(t)
	d, h := newMeteredCache(t, dnstest.LiveSource{State: catalogOf(t, 3000, 2)}, nil)
	for i := range 3000 {
		d.cache.Answer(make([]byte, 1232), dnstest.PackQuery(t, fmt.Sprintf("s%d.service.consul.", i), mdns.TypeA, 0), dnstest.Localhost)
	}
	before, octets := d.cache.Stored()
	if before != 3000 {
		t.Fatalf("%d answers kept", before)
	}
	out := make([]byte, 1232)
	for i := range 20000 {
		d.cache.Answer(out, dnstest.PackQuery(t, fmt.Sprintf("x%d.service.consul.", i), mdns.TypeA, 0), dnstest.Localhost)
		d.cache.Answer(out, dnstest.PackQuery(t, fmt.Sprintf("_x%d.service.consul.", i), mdns.TypeA, 0), dnstest.Localhost)
		d.cache.Answer(out, dnstest.PackQuery(t, fmt.Sprintf("%08x.addr.consul.", i), mdns.TypeA, 0), dnstest.Localhost)
	}
	if now, bytes := d.cache.Stored(); now != before || bytes != octets {
		t.Errorf("%d answers of %d octets, want %d of %d", now, bytes, before, octets)
	}

	small := h.NewCacheDriverOf(100_000)
	for i := range 3000 {
		small.Answer(out, dnstest.PackQuery(t, fmt.Sprintf("s%d.service.consul.", i), mdns.TypeA, 0), dnstest.Localhost)
		small.Answer(out, dnstest.PackQuery(t, "s1.service.consul.", mdns.TypeA, 0), dnstest.Localhost) // keep it recently used
		if _, bytes := small.Stored(); bytes > 100_000 {
			t.Fatalf("%d octets kept", bytes)
		}
	}
	if n, _ := small.Stored(); n < 50 || !small.Has(dnstest.PackQuery(t, "s1.service.consul.", mdns.TypeA, 0)) {
		t.Errorf("%d answers are cached, but not the one to the most frequent question", n)
	}
}

// addressesOf queries service s0 as the given client, and returns the last 16 bits of each address in order.
func addressesOf(t *testing.T, cache dns.CacheDriver, out, query []byte, client int) []int {
	n, ok := cache.Answer(out, query, netip.AddrFrom4([4]byte{10, byte(client >> 16), byte(client >> 8), byte(client)}))
	if !ok {
		t.Fatal("not from the cache")
	}
	var got []int
	for at := len(query); at+16 <= n; at += 16 {
		got = append(got, int(binary.BigEndian.Uint16(out[at+14:])))
	}
	return got
}

// TestHitsAreFair checks that each instance gets its share of the answers and of the first places, whether size or a
// limit cuts the answer. The seed is fixed. The bounds are the 99.99 % points of the chi-squared distribution.
func TestHitsAreFair(t *testing.T) {
	dnstest.Slow(t)
	for _, c := range []struct {
		instances, limit, draws int
		bound                   float64 // for classes - 1 degrees of freedom
		classes                 int
	}{
		{3, 0, 30000, 18.4, 3},
		{10, 0, 30000, 33.7, 10},
		{10000, 0, 5000, 33.7, 10}, // as many as fit into the message
		{10000, 3, 20000, 33.7, 10},
	} {
		h := dnstest.NewHandler(t, dnstest.LiveSource{State: catalogOf(t, 1, c.instances)}, func(cfg *resolve.Config) { cfg.ARecordLimit = c.limit })
		cache, out, query := h.NewCacheDriver(true, 1).Seed(), make([]byte, 1232), dnstest.PackQuery(t, "s0.service.consul.", mdns.TypeA, 0)
		first, found, total := make([]int, c.classes), make([]int, c.classes), 0
		for client := range c.draws {
			got := addressesOf(t, cache, out, query, client)
			first[got[0]*c.classes/c.instances]++
			seen := map[int]bool{}
			for _, i := range got {
				if seen[i] {
					t.Fatalf("%d of %d: %d twice in %v", c.limit, c.instances, i, got)
				}
				seen[i] = true
				found[i*c.classes/c.instances]++
				total++
			}
		}
		if x := chiSquaredEven(first, c.draws); x > c.bound {
			t.Errorf("%d of %d: first places %v, chi-squared %.1f", c.limit, c.instances, first, x)
		}
		if x := chiSquaredEven(found, total); x > c.bound {
			t.Errorf("%d of %d: places %v, chi-squared %.1f", c.limit, c.instances, found, x)
		}
	}
}

func chiSquaredEven(counts []int, total int) float64 {
	expected, x := float64(total)/float64(len(counts)), 0.0
	for _, n := range counts {
		d := float64(n) - expected
		x += d * d / expected
	}
	return x
}

// TestHitsAreDrawnByWeight checks the order under a limit. The first place goes by weight, and the second by weight
// among the rest. Weight 0 comes last, and a stand-by never.
func TestHitsAreDrawnByWeight(t *testing.T) {
	s := state.New()
	for i, w := range []struct{ weight, priority int }{{6, 1}, {3, 1}, {0, 1}, {1, 1}, {0, 1}, {9, 2}} {
		dnstest.Apply(t, s, &command.Register{Node: catalog.Node{Name: "n", Address: "10.0.0.1", Datacenter: "dc1"}, Instance: &catalog.Instance{
			ID: fmt.Sprint(i), Name: "s0", Address: fmt.Sprintf("10.0.0.%d", i), Weights: catalog.Weights{Passing: w.weight},
			DNS: &catalog.InstanceDNS{Priority: w.priority},
		}})
	}
	h := dnstest.NewHandler(t, dnstest.LiveSource{State: s}, func(cfg *resolve.Config) { cfg.ARecordLimit = 4 })
	cache, out, query := h.NewCacheDriver(true, 1).Seed(), make([]byte, 1232), dnstest.PackQuery(t, "s0.service.consul.", mdns.TypeA, 0)
	const draws = 40000
	pairs, last := map[[2]int]int{}, map[int]int{}
	for client := range draws {
		got := addressesOf(t, cache, out, query, client)
		if len(got) != 4 {
			t.Fatalf("drew %v", got)
		}
		pairs[[2]int{got[0], got[1]}]++
		last[got[3]]++
	}
	x, classes := 0.0, 0
	for a, wa := range map[int]float64{0: 6, 1: 3, 3: 1} {
		for b, wb := range map[int]float64{0: 6, 1: 3, 3: 1} {
			if a != b {
				expected := draws * wa / 10 * wb / (10 - wa)
				d := float64(pairs[[2]int{a, b}]) - expected
				x += d * d / expected
				classes++
			}
		}
	}
	if classes != 6 || x > 25.7 { // 99.99 % for 5 degrees of freedom
		t.Errorf("pairs %v, chi-squared %.1f", pairs, x)
	}
	if last[2]+last[4] != draws || chiSquaredEven([]int{last[2], last[4]}, draws) > 15.1 {
		t.Errorf("last places %v", last)
	}
}
