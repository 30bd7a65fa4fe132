package dns_test

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/dns"
	"muster/dns/dnssec"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/metrics"
)

// agentSource has every input that an agent gives its DNS server. Tests change its fields between queries.
type agentSource struct {
	*state.Overlay
	age     time.Duration
	access  *resolve.Access
	signing *dnssec.Keys
	copies  map[string]*remoteCopy
	remote  resolve.Datacenters

	outOfReach resolve.NodeSet
}

// remoteCopy is an agent's copy of another datacenter.
type remoteCopy struct {
	*state.State
	age                       time.Duration
	unknown, loading, stopped bool
}

// newAgentSource returns a source with copies of dc2, dc3 and so on.
func newAgentSource(here *state.State, others ...*state.State) *agentSource {
	s := &agentSource{Overlay: state.NewOverlay(here), copies: map[string]*remoteCopy{}}
	var names []string
	for i, rows := range others {
		names = append(names, fmt.Sprint("dc", i+2))
		s.copies[names[i]] = &remoteCopy{State: rows}
	}
	s.remote = dnstest.Remote(func(dc string) (resolve.View, bool) {
		c := s.copies[catalog.Fold(dc)]
		if c == nil || c.unknown {
			return resolve.View{}, false
		}
		return resolve.View{Snapshot: c.Snapshot(), Ready: !c.loading, Age: c.age, Stopped: c.stopped}, true
	}, names...)
	return s
}

func (s *agentSource) View() resolve.View {
	return resolve.View{
		Snapshot: s.Snapshot(), Ready: true, Age: s.age, Node: "n0", Remote: s.remote, Access: s.access, Signing: s.signing,
		OutOfReach: s.outOfReach,
	}
}

// agent answers as a server does: from the cache, or else on the slow path. Its recursor is dialUpstream.
type agent struct {
	*meteredCache
	*dns.Handler
	out []byte
	tcp bool
}

func newAgent(t *testing.T, src resolve.Source, servers dns.Servers) *agent {
	cfg, reg := resolve.DefaultConfig(), metrics.New(metrics.Build{})
	cfg.Recursors, cfg.Records = []string{"192.0.2.53"}, []string{"www A 192.0.2.80"}
	h, err := dns.NewHandler(cfg, src, dns.Deps{Metrics: reg.DNS, Dial: dialUpstream, Servers: servers})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Recursors().Close)
	return &agent{meteredCache: &meteredCache{t, h.NewCacheDriver(true, 1), reg}, Handler: h, out: make([]byte, mdns.MaxMsgSize)}
}

func (a *agent) useTCP() {
	a.tcp = true
	a.cache = a.NewCacheDriver(false, 1)
}

// costOfRepeating asks 11 times. It returns how many answers were built, and the allocations for each query.
func (a *agent) costOfRepeating(query []byte) (built, allocations float64) {
	a.cache.FlushMetrics()
	before := a.paths()
	allocations = testing.AllocsPerRun(10, func() { a.serve(query, dnstest.Localhost) })
	after := a.paths()
	return after["slow"] + after["miss"] - before["slow"] - before["miss"], allocations
}

// serve returns the reply, which is valid until the next call, and whether it came from the cache.
func (a *agent) serve(query []byte, client netip.Addr) (reply []byte, fast bool) {
	if n, ok := a.cache.Answer(a.out, query, client); ok {
		return a.out[:n], true
	}

	w := &dnstest.Writer{From: client, OverUDP: !a.tcp}
	a.ServeWire(dns.WithMiss(context.Background(), a.cache.Missed()), w, query)
	return w.Replies[0], false
}

const estate = `
node n0 10.0.0.10
node n1 10.0.0.1
node n2 10.0.0.2
service n0 consul port=8300
service n0 web id=w0 addr=10.1.0.10 port=80 tags=blue,v1 alpn=h2
service n1 web id=w1 addr=10.1.0.1 port=80 tags=blue,v1 alpn=h2
service n2 web id=w2 addr=10.1.0.2 port=80 tags=blue,v1 alpn=h2
service n1 one id=o1 addr=10.2.0.1
service n2 one id=o2 addr=10.2.0.2
service n1 canary id=c1 addr=10.3.0.1 weights=5/1
service n2 canary id=c2 addr=10.3.0.2
service n1 sidecar id=s1 addr=127.0.0.1
service n2 sidecar id=s2
service n1 hosted addr=www.example.com port=5432
service n1 replicas id=r1 addr=a.example.com port=5432
service n1 replicas id=r2 addr=b.example.com port=5432
service n1 away addr=web.service.dc2.consul
service n1 down status=critical
`

// everyKindOfName has a question for each kind of name in the manual.
var everyKindOfName = []string{
	"web.service.consul. A", "web.service.consul. AAAA", "web.service.consul. HTTPS", "_web._tcp.service.consul. SRV",
	"v1.blue.web.service.consul. A", "one.service.consul. A", "down.service.consul. A", "none.service.consul. A",
	"canary.service.consul. A", "sidecar.service.consul. A",
	"hosted.service.consul. A", "hosted.service.consul. SRV", "replicas.service.consul. A", "away.service.consul. A",
	"web.service.dc2.consul. A", "none.service.dc2.consul. A", "web.service.dc9.consul. A", "far.node.dc2.consul. A",
	"web.service.all.dcs.consul. A", "remote.service.nearest.dcs.consul. A",
	"web.query.consul. A", "remote.query.consul. A", "none.query.consul. A", "near-agent.query.consul. A", "near-ip.query.consul. A",
	"_web._tcp.consul. PTR", `web\.n1._web._tcp.consul. SRV`, "_services._dns-sd._udp.consul. PTR",
	"n1.node.consul. A", "0a000001.addr.consul. A", "1.0.1.10.in-addr.arpa. PTR",
	"consul. NS", "consul. SOA", "ns.consul. A", "www.consul. A", "www.example.com. A",
}

func newEstate(t *testing.T) (*state.State, *agentSource) {
	here := dnstest.Catalog(t, estate)
	dnstest.Apply(t, here, &command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	for _, e := range here.Snapshot().Entries("one") {
		e.Instance.DNS = &catalog.InstanceDNS{AddressLimit: 1}
		dnstest.Apply(t, here, &command.Register{Node: *e.Node, Instance: e.Instance})
	}
	dnstest.AddPreparedQueries(t, here,
		catalog.PreparedQuery{Template: &catalog.QueryTemplate{}, Service: catalog.ServiceQuery{Service: "${name.full}", Failover: catalog.QueryFailover{NearestN: 1}}},
		catalog.PreparedQuery{Name: "near-agent", Service: catalog.ServiceQuery{Service: "web", Near: "_agent"}},
		catalog.PreparedQuery{Name: "near-ip", Service: catalog.ServiceQuery{Service: "web", Near: "_ip"}})
	return here, newAgentSource(here, dnstest.Catalog(t, "node far 10.9.0.1\nservice far web\nservice far remote"))
}

// setWeb gives all instances of web a guard, and then each of the statuses.
func setWeb(t *testing.T, rows *state.State, guard catalog.Guard, statuses ...catalog.Status) {
	for _, e := range rows.Snapshot().Entries("web") {
		e.Instance.Guard = &guard
		dnstest.Apply(t, rows, &command.Register{Node: *e.Node, Instance: e.Instance})
	}
	for _, status := range statuses {
		for _, e := range rows.Snapshot().Entries("web")[1:] {
			dnstest.Apply(t, rows, &command.SetStatus{Node: e.Node.Name, CheckID: "service:" + e.Instance.ID, Status: status})
		}
	}
}

// TestRepeatedQueriesAreCached finds a kind of name that an agent resolves anew for each query in some state. A repeated
// query must also allocate nothing.
func TestRepeatedQueriesAreCached(t *testing.T) {
	perReply := []string{"near-ip.query.consul. A", "_web._tcp.consul. PTR", "_services._dns-sd._udp.consul. PTR"}
	for _, c := range []struct {
		state  string
		enter  func(*testing.T, *state.State, *agentSource)
		signed bool
		slow   []string // beside perReply
	}{
		{state: "calm", enter: func(*testing.T, *state.State, *agentSource) {}},
		{state: "no servers", enter: func(_ *testing.T, _ *state.State, s *agentSource) { s.age, s.copies["dc2"].age = time.Hour, time.Hour }},
		{state: "dc2 is lost", enter: func(_ *testing.T, _ *state.State, s *agentSource) { s.copies["dc2"].age = time.Hour }},
		{state: "dc2 is loading", enter: func(_ *testing.T, _ *state.State, s *agentSource) { s.copies["dc2"].loading = true }},
		{state: "dc2 is stopped", enter: func(_ *testing.T, _ *state.State, s *agentSource) { s.copies["dc2"].stopped = true }},
		{state: "a DNS token", enter: func(t *testing.T, _ *state.State, s *agentSource) {
			s.access = dnstest.ReadToken(t, "service:* node:n1 node:n2 node:far")
		}},
		{state: "a brake", enter: func(t *testing.T, rows *state.State, _ *agentSource) {
			setWeb(t, rows, catalog.Guard{BrakePercent: 10}, catalog.Critical)
		}},
		{state: "a slow start", enter: func(t *testing.T, rows *state.State, _ *agentSource) {
			setWeb(t, rows, catalog.Guard{SlowStart: time.Minute}, catalog.Critical, catalog.Passing)
		}},
		{state: "a late instance", enter: func(t *testing.T, rows *state.State, _ *agentSource) {
			e := rows.Snapshot().Entries("web")[1]
			dnstest.Apply(t, rows, &command.SetStatus{Node: e.Node.Name, CheckID: "service:" + e.Instance.ID, Status: catalog.Passing, Condition: health.Late})
		}},
		{state: "announced failures", enter: func(_ *testing.T, _ *state.State, s *agentSource) {
			s.age = time.Hour
			s.Set([]state.Exclusion{{Node: "n1", ID: "w1"}})
		}},
		{state: "signed", signed: true, enter: func(*testing.T, *state.State, *agentSource) {}, slow: []string{"consul. SOA"}},
		{
			state: "signed, and no server signs", signed: true, enter: func(_ *testing.T, _ *state.State, s *agentSource) { s.age = time.Hour },
			slow: []string{"one.service.consul. A", "canary.service.consul. A", "replicas.service.consul. A"},
		},
	} {
		t.Run(c.state, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rows, src := newEstate(t)
				c.enter(t, rows, src)
				var servers dns.Servers
				if c.signed {
					server := newSigningServer(t, rows, nil)
					server.gone.Store(true)
					if src.signing = server.keys; src.age > 0 {
						servers = server
					}
				}
				a := newAgent(t, src, servers)
				for _, ask := range everyKindOfName {
					query := dnstest.PackQueryWith(t, ask, func(m *mdns.Msg) { m.SetEdns0(1232, c.signed).RecursionDesired = true })
					for range 120 { // enough to draw each of two answers, also one with a chance of a fifth
						a.serve(query, dnstest.Localhost)
					}
					built, allocations := a.costOfRepeating(query)
					if !slices.Contains(perReply, ask) && !slices.Contains(c.slow, ask) && built+allocations > 0 {
						t.Errorf("%s: %v of 11 queries were resolved anew, with %v allocations each", ask, built, allocations)
					}
				}
			})
		})
	}

	testSizesOfHostNames(t)
}

// An instance that fails and recovers without servers costs only the answers of its own service.
func TestExclusionsKeepOtherAnswers(t *testing.T) {
	_, src := newEstate(t)
	src.age = time.Hour
	a := newAgent(t, src, nil)
	web := dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 0)
	other := dnstest.PackQuery(t, "n2.node.consul.", mdns.TypeA, 0)
	another := dnstest.PackQuery(t, "_one._tcp.service.consul.", mdns.TypeSRV, 1232)
	a.serve(another, dnstest.Localhost)
	a.serve(other, dnstest.Localhost)
	cached := []any{dns.CachedResponse(a.cache, other), dns.CachedResponse(a.cache, another)}

	for _, step := range []struct {
		exclusions []state.Exclusion
		addresses  int
	}{
		{nil, 3},
		{[]state.Exclusion{{Node: "n1", ID: "w1"}}, 2},
		{[]state.Exclusion{{Node: "n1", ID: "w1"}, {Node: "n2", ID: "w2"}}, 1},
		{[]state.Exclusion{{Node: "n2", ID: "w2"}}, 2},
		{nil, 3},
	} {
		src.Set(step.exclusions)

		reply, _ := a.serve(web, dnstest.Localhost)
		if got := len(unpack(t, reply).Answer); got != step.addresses {
			t.Errorf("without %v: %d addresses, want %d", step.exclusions, got, step.addresses)
		}
		for i, query := range [][]byte{other, another} {
			a.serve(query, dnstest.Localhost)
			if dns.CachedResponse(a.cache, query) != cached[i] {
				t.Errorf("without %v: the answer for %s was built again", step.exclusions, unpack(t, query).Question[0].Name)
			}
		}
	}
}

// A prepared query takes healthy instances from anywhere first, and then those that a guard keeps.
func TestFailoverToKeptInstances(t *testing.T) {
	const healthy, failed, kept = "healthy", "failed", "kept"
	for _, c := range []struct{ here, dc2, dc3, want string }{
		{kept, kept, healthy, "10.3.0.1"},
		{kept, kept, kept, "10.1.0.1"},
		{failed, kept, kept, "10.2.0.1"},
		{failed, failed, kept, "10.3.0.1"},
		{failed, failed, failed, "NXDOMAIN"},
	} {
		var catalogs []*state.State
		for i, is := range []string{c.here, c.dc2, c.dc3} {
			rows := dnstest.Catalog(t, fmt.Sprintf("node n1 10.%d.0.1", i+1))
			dnstest.Apply(t, rows, &command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
			web := &command.Register{
				Node: *rows.Snapshot().Node("n1"), Instance: &catalog.Instance{ID: "web", Name: "web"},
				Checks: []*catalog.Check{{ID: "up", ServiceID: "web", Status: catalog.Critical}},
			}
			switch is {
			case healthy:
				web.Checks[0].Status = catalog.Passing
			case kept:
				web.Instance.Guard = &catalog.Guard{WhenAllCritical: catalog.AnswerAll}
			}
			dnstest.Apply(t, rows, web)
			catalogs = append(catalogs, rows)
		}
		dnstest.AddPreparedQueries(t, catalogs[0], catalog.PreparedQuery{
			Name: "web", Service: catalog.ServiceQuery{Service: "web", Failover: catalog.QueryFailover{NearestN: 2}},
		})
		src := newAgentSource(catalogs[0], catalogs[1:]...)
		if c.want == "10.2.0.1" {
			src.copies["dc3"].age = 10 * time.Second // must not make the answer of dc2 stale
		}
		a := newAgent(t, src, nil)

		reply, _ := a.serve(dnstest.PackQuery(t, "web.query.consul.", mdns.TypeA, 1232), dnstest.Localhost)

		if got := summary(t, reply); !strings.HasPrefix(got, c.want) || strings.Contains(got, "EDE 3") {
			t.Errorf("%s here, %s in dc2, %s in dc3: %s, want %s", c.here, c.dc2, c.dc3, got, c.want)
		}
	}
}

// Each kind of miss has its own lane, so that a flood of one fails no other.
func TestLanesOfMisses(t *testing.T) {
	_, src := newEstate(t)
	a := newAgent(t, src, nil)
	for ask, want := range map[string]dns.Lane{
		"hosted.service.consul. A":    dns.OwnLane, // until the recursors have answered
		"near-ip.query.consul. A":     dns.PerReplyLane,
		"_web._tcp.consul. PTR":       dns.PerReplyLane,
		"new.example.com. A":          dns.OutsideLane,
		"1.2.0.192.in-addr.arpa. PTR": dns.OutsideLane,
	} {
		_, fast := a.cache.Answer(a.out, recursiveQuery(t, ask), dnstest.Localhost)
		if got := a.cache.Missed().Lane; fast || got != want {
			t.Errorf("%s: fast path: %v, lane %d, want lane %d", ask, fast, got, want)
		}
	}
}

// summary returns the sorted data of a reply's answers or else its rcode, and its extended errors.
func summary(t *testing.T, reply []byte) string {
	m := unpack(t, reply)
	var parts []string
	for _, rr := range m.Answer {
		parts = append(parts, strings.TrimPrefix(rr.String(), rr.Header().String()))
	}
	if slices.Sort(parts); len(parts) == 0 {
		parts = []string{mdns.RcodeToString[m.Rcode]}
	}
	for _, o := range m.IsEdns0().Option {
		if e, ok := o.(*mdns.EDNS0_EDE); ok {
			parts = append(parts, strings.TrimSpace(fmt.Sprint("EDE ", e.InfoCode, " ", e.ExtraText)))
		}
	}
	return strings.Join(parts, ", ")
}

// TestCachedAnswersFollowTheirInputs changes one input after the other, and never the local catalog. The next reply must
// show each change.
func TestCachedAnswersFollowTheirInputs(t *testing.T) {
	_, src := newEstate(t)
	a, dc2 := newAgent(t, src, nil), src.copies["dc2"]
	const (
		local, remote, failover = "n1.node.consul. A", "web.service.dc2.consul. A", "remote.query.consul. A"
		tooOld                  = "SERVFAIL, EDE 22 no contact with a server for longer than stale data may be used"
	)
	maxStale := resolve.DefaultConfig().MaxStale
	for _, step := range []struct {
		name      string
		change    func()
		ask, want string
	}{
		{"the servers are lost", func() { src.age = 6 * time.Second }, local, "10.0.0.1, EDE 3"},
		{"max_stale passes", func() { src.age = maxStale + 1 }, local, tooOld},
		{"the servers return", func() { src.age = 0 }, local, "10.0.0.1"},
		{"dc2 is lost", func() { dc2.age = 6 * time.Second }, remote, `10.9.0.1, EDE 3 the copy of datacenter "dc2" is 6s old`},
		{"its copy ages", func() { dc2.age = time.Minute }, remote, `10.9.0.1, EDE 3 the copy of datacenter "dc2" is 1m0s old`},
		{"its copy is too old", func() { dc2.age = maxStale + 1 }, remote, tooOld},
		{"dc2 returns", func() { dc2.age = 0 }, remote, "10.9.0.1"},
		{"its instance moves", func() {
			dnstest.Apply(t, dc2.State, &command.Register{Node: catalog.Node{Name: "far", Address: "10.9.0.2"}})
		}, remote, "10.9.0.2"},
		{"its copy is opened again", func() { dc2.State = dnstest.Catalog(t, "node far 10.9.0.3\nservice far remote") }, failover, "10.9.0.3"},
		{"it is stopped", func() { dc2.stopped = true }, failover, `NXDOMAIN, EDE 0 no service "remote"`},
		{"it is resumed", func() { dc2.stopped = false }, failover, "10.9.0.3"},
		{"it is removed", func() { dc2.unknown = true }, failover, `NXDOMAIN, EDE 0 no service "remote"`},
		{"it joins again", func() { dc2.unknown = false }, failover, "10.9.0.3"},
	} {
		query := dnstest.PackQueryWith(t, step.ask, func(m *mdns.Msg) { m.SetEdns0(1232, false) })
		a.serve(query, dnstest.Localhost)
		step.change()
		if reply, _ := a.serve(query, dnstest.Localhost); summary(t, reply) != step.want {
			t.Errorf("%s: %s, want %s", step.name, summary(t, reply), step.want)
		}
	}
}

// TestHostNamesAreCached follows the answer for an instance whose address only the recursor knows. Its TTL is 60 s.
func TestHostNamesAreCached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, src := newEstate(t)
		a := newAgent(t, src, nil)
		for _, step := range []struct {
			name     string
			change   func()
			outsider bool
			noRD     bool
			fast     bool
			ttl      int // of the address; -1 if the reply has only our alias
		}{
			{name: "the first query", ttl: 60},
			{name: "the second", fast: true, ttl: 60},
			{name: "a client that may not recurse", outsider: true, fast: true, ttl: -1},
			{name: "a query without RD", noRD: true, fast: true, ttl: -1},
			{name: "later", change: func() { time.Sleep(10 * time.Second) }, fast: true, ttl: 50},
			{name: "a flush", change: func() { _, _ = a.Recursors().Flush("example.com.") }, ttl: 60},
			{name: "after the flush", fast: true, ttl: 60},
			{name: "after the TTL", change: func() { time.Sleep(61 * time.Second) }, ttl: 60},
		} {
			if step.change != nil {
				step.change()
			}
			client := dnstest.Localhost
			if step.outsider {
				client = netip.MustParseAddr(dnstest.PublicClient)
			}
			reply, fast := a.serve(dnstest.PackQueryWith(t, "hosted.service.consul. A", func(m *mdns.Msg) { m.RecursionDesired = !step.noRD }), client)
			ttl, records := -1, unpack(t, reply).Answer
			if len(records) > 1 {
				ttl = int(records[len(records)-1].Header().Ttl)
			}
			if fast != step.fast || ttl != step.ttl {
				t.Errorf("%s: cached %t with TTL %d, want %t and %d", step.name, fast, ttl, step.fast, step.ttl)
			}
		}
	})
}

// TestCachedAliasesSpreadTheLoad checks that replies from the cache vary as those of the slow path do.
func TestCachedAliasesSpreadTheLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAgent(t, newAgentSource(dnstest.Catalog(t, `
node n 10.0.0.1
service n db id=a addr=a.example.com weights=3/1
service n db id=b addr=b.example.com
service n db id=c addr=c.example.com priority=5
service n pool addr=near-512.example.com`)), nil)
		a.cache.Seed()
		count := func(ask string, record int) map[string]int {
			query := dnstest.PackQueryWith(t, ask, func(m *mdns.Msg) { m.SetEdns0(1232, false).RecursionDesired = true })
			seen := map[string]int{}
			for cached, tries := 0, 0; cached < 1000 && tries < 1200; tries++ {
				if reply, fast := a.serve(query, dnstest.Localhost); fast {
					rr := unpack(t, reply).Answer[record]
					seen[strings.TrimPrefix(rr.String(), rr.Header().String())]++
					cached++
				}
			}
			return seen
		}
		if got := count("db.service.consul. A", 0); len(got) != 2 || got["a.example.com."] < 680 || got["b.example.com."] < 180 {
			t.Errorf("aliases with the weights 3 and 1, and a stand-by: %v", got)
		}
		if got := count("pool.service.consul. A", 2); len(got) != 28 {
			t.Errorf("%d of the recursor's 28 addresses came first", len(got))
		}
	})
}

// TestFullRepliesMatchSlowPath grows a service of a lost datacenter past the size of a reply. The text of the extended
// error must go before a record does, and a signed set is sent whole or not at all.
func TestFullRepliesMatchSlowPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		there := state.New()
		src := newAgentSource(state.New(), there)
		src.copies["dc2"].age, src.signing = time.Minute, newSigning(t)
		a := newAgent(t, src, nil)
		shape := func(reply []byte) string {
			m := unpack(t, reply)
			return fmt.Sprint(len(m.Answer), " records, TC ", m.Truncated, m.IsEdns0())
		}
		for n := range 80 {
			dnstest.Apply(t, there, &command.Register{
				Node:     catalog.Node{Name: fmt.Sprint("n", n), Address: fmt.Sprint("10.9.0.", n+1)},
				Instance: &catalog.Instance{ID: "web", Name: "web", Weights: catalog.DefaultWeights},
			})
			for _, do := range []bool{false, true} {
				query := dnstest.PackQueryWith(t, "web.service.dc2.consul. A", func(m *mdns.Msg) { m.SetEdns0(1228, do) })
				want := shape(dnstest.Exchange(a.Handler, query, true))
				if reply, fast := a.serve(query, dnstest.Localhost); !fast || shape(reply) != want {
					t.Errorf("%d instances, DO %t, cached %t: %s, want %s", n+1, do, fast, shape(reply), want)
				}
			}
		}
	})
}

// A signed answer that does not fit is truncated on the fast path, with the same bytes as on the slow path.
func TestTruncatedSignedAnswersAreCached(t *testing.T) {
	rows := catalogOf(t, 1, 12)
	src := newAgentSource(rows)
	src.signing = newSigningServer(t, rows, nil).keys
	a := newAgent(t, src, nil)
	stranger := netip.MustParseAddr("10.0.0.5")

	truncated := map[bool]int{}
	for size := uint16(512); size <= 1232; size++ {
		query := dnstest.PackQueryWith(t, "s0.service.consul. SRV", func(m *mdns.Msg) { m.SetEdns0(size, true) })
		want := exchange(&dnstest.Writer{From: stranger, OverUDP: true}, a.Handler, query)
		isTruncated := unpack(t, want).Truncated
		truncated[isTruncated]++

		got, fast := a.serve(query, stranger)

		// The slow path estimates the size, so it also truncates an answer that would just fit.
		differs := unpack(t, got).Truncated && !bytes.Equal(got, want)
		if differs || (isTruncated && !fast) {
			t.Fatalf("%d bytes: fast path: %v\n%s\nslow path:\n%s", size, fast, unpack(t, got), unpack(t, want))
		}
	}

	if truncated[true] == 0 || truncated[false] == 0 {
		t.Errorf("the sizes are on one side of the limit: %v", truncated)
	}
}
