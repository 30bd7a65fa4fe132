package dns_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog/state"
	"muster/contrib/testkit/testhost"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
	"muster/metrics"
)

// upstream is a fake recursor on loopback. It serves until the test ends.
type upstream struct {
	addr  string
	asked atomic.Int32 // over UDP and TCP
	tcp   atomic.Int32
	rd    atomic.Bool
}

// newUpstream starts an upstream that sends the reply as answer has filled it in. Clearing Response suppresses the reply.
func newUpstream(t *testing.T, answer func(network string, reply *mdns.Msg)) *upstream {
	t.Helper()
	return newScripted(t, func(network string, w mdns.ResponseWriter, _, reply *mdns.Msg) {
		answer(network, reply)
		if reply.Response {
			_ = w.WriteMsg(reply)
		}
	})
}

// newScripted starts an upstream that sends whatever serve writes. reply is an empty reply to the query.
func newScripted(t *testing.T, serve func(network string, w mdns.ResponseWriter, query, reply *mdns.Msg)) *upstream {
	t.Helper()
	u := &upstream{}
	u.addr = dnstest.Serve(t, func(network string, w mdns.ResponseWriter, q *mdns.Msg) {
		u.asked.Add(1)
		if network == "tcp" {
			u.tcp.Add(1)
		}
		u.rd.Store(q.RecursionDesired)
		reply := new(mdns.Msg)
		reply.SetReply(q)
		serve(network, w, q, reply)
	})
	return u
}

func rr(t *testing.T, text string) mdns.RR {
	t.Helper()
	r, err := mdns.NewRR(text)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// forwarder returns a handler without hedged requests.
func forwarder(t *testing.T, src resolve.Source, change func(*resolve.Config)) *dns.Handler {
	t.Helper()
	return dnstest.NewHandler(t, src, change).WithoutHedges()
}

// always answers every question with one address.
func always(t *testing.T, ttl string) func(string, *mdns.Msg) {
	return func(_ string, m *mdns.Msg) {
		m.Answer = []mdns.RR{rr(t, m.Question[0].Name+" "+ttl+" A 192.0.2.1")}
	}
}

func TestForward(t *testing.T) {
	good := newUpstream(t, func(network string, m *mdns.Msg) {
		q := m.Question[0]
		m.Authoritative, m.AuthenticatedData = true, true
		switch {
		case strings.EqualFold(q.Name, "big.example.com.") && network == "udp":
			m.Truncated = true
		case strings.EqualFold(q.Name, "none.example.com."), strings.EqualFold(q.Name, "outside.example.com."):
			m.Rcode = mdns.RcodeNameError
			m.Ns = []mdns.RR{rr(t, "example.com. 60 SOA ns.example.com. h.example.com. 1 2 3 4 5")}
		case strings.EqualFold(q.Name, "www.example.com.") && q.Qtype == mdns.TypeAAAA:
			m.Answer = []mdns.RR{rr(t, "www.example.com. 300 CNAME cdn.example.net."), rr(t, "cdn.example.net. 200 AAAA 2001:db8::5"),
				rr(t, "stray.example.org. 9 AAAA 2001:db8::6"), rr(t, "cdn.example.net. 9 A 192.0.2.9")}
		default:
			m.Answer = []mdns.RR{rr(t, q.Name+" 300 A 192.0.2.1")}
		}
		m.Extra = append(m.Extra, &mdns.OPT{Hdr: mdns.RR_Header{Name: ".", Rrtype: mdns.TypeOPT}})
	})
	state := dnstest.Catalog(t, dnstest.World)
	h := forwarder(t, dnstest.SourceOf(state), dnstest.WithRecursors(good.addr))
	consul := dnstest.SOA("consul.", "consul.", state)
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "exAmple.com. A", With: "rd", Flags: "rd ra", Answer: "exAmple.com. 300 A 192.0.2.1"},
		{Name: "validated, for who asks by DO", Ask: "example.com. A", With: "rd", EDNS: "1232 do", TCP: true, Flags: "rd ra ad", Answer: "example.com. 300 A 192.0.2.1"},
		{Name: "and by AD", Ask: "ad.example.com. A", With: "rd ad", Flags: "rd ra ad", Answer: "ad.example.com. 300 A 192.0.2.1"},
		{Name: "cut short over UDP", Ask: "big.example.com. A", With: "rd", Flags: "rd ra", Answer: "big.example.com. 300 A 192.0.2.1"},
		{Name: "no such name", Ask: "none.example.com. A", With: "rd", Rcode: "NXDOMAIN", Flags: "rd ra",
			Ns: "example.com. 5 SOA ns.example.com. h.example.com. 1 2 3 4 5"},
		{Name: "no recursion desired", Ask: "example.com. A", Rcode: "REFUSED", Flags: "ra"},
		{Name: "a stranger", Ask: "example.com. A", From: "203.0.113.9", With: "rd", EDNS: "1232", Rcode: "REFUSED", Flags: "rd", EDE: "18"},
		{Name: "a client of an overlay network", Ask: "overlay.example.com. A", From: "100.100.1.1", With: "rd", Flags: "rd ra", Answer: "overlay.example.com. 300 A 192.0.2.1"},
		{Name: "a reverse name not ours", Ask: "9.9.9.9.in-addr.arpa. PTR", With: "rd", Flags: "rd ra", Answer: "9.9.9.9.in-addr.arpa. 300 A 192.0.2.1"},
		{Name: "own names stay own", Ask: "nope.service.consul. A", With: "rd", Rcode: "NXDOMAIN", Flags: "aa rd ra", Ns: consul},

		{Name: "the type asked is chased, our part is not validated", Ask: "far.service.consul. AAAA", With: "rd ad", Flags: "aa rd ra",
			Answer: `far.service.consul. CNAME www.example.com.
				www.example.com. 300 CNAME cdn.example.net.
				cdn.example.net. 200 AAAA 2001:db8::5`},
		{Name: "the end decides the rcode", Ask: "host-node.node.consul. A", With: "rd", Rcode: "NXDOMAIN", Flags: "aa rd ra",
			Answer: "host-node.node.consul. CNAME outside.example.com.", Ns: "example.com. 5 SOA ns.example.com. h.example.com. 1 2 3 4 5"},
		{Name: "not for a stranger", Ask: "far.service.consul. AAAA", From: "203.0.113.9", With: "rd", Flags: "aa rd",
			Answer: "far.service.consul. CNAME www.example.com."},
	})
	if !good.rd.Load() {
		t.Error("upstream was asked without rd")
	}
}

func TestRecursorsFail(t *testing.T) {
	broken := newUpstream(t, func(_ string, m *mdns.Msg) { m.Rcode = mdns.RcodeServerFailure })
	refuses := newUpstream(t, func(_ string, m *mdns.Msg) { m.Rcode = mdns.RcodeRefused })
	good := newUpstream(t, always(t, "300"))
	silent := newUpstream(t, func(_ string, m *mdns.Msg) { m.Response = false })
	src := dnstest.SourceOf(dnstest.Catalog(t, dnstest.World))
	ask := dnstest.Case{Ask: "example.com. A", With: "rd", Flags: "rd ra", Answer: "example.com. 30 A 192.0.2.1"} // short, because it is not the first one's

	dead := dnstest.DeadAddr(t)
	dnstest.Run(t, forwarder(t, src, dnstest.WithRecursors(broken.addr, dead, refuses.addr, good.addr)), []dnstest.Case{ask})
	if broken.asked.Load() != 1 || refuses.asked.Load() != 1 {
		t.Error("recursors were not asked in sequence")
	}
	fails := dnstest.Case{Ask: "example.com. A", With: "rd", EDNS: "1232", Rcode: "SERVFAIL", Flags: "rd ra",
		EDE: "23 recursor " + broken.addr + ": says SERVFAIL; recursor " + refuses.addr + ": says REFUSED"}
	viaAlias := fails
	viaAlias.Ask, viaAlias.Flags = "far.service.consul. A", "rd ra"
	remote := fails
	remote.From, remote.EDE = "10.9.9.9", "23"
	h := forwarder(t, src, dnstest.WithRecursors(broken.addr, refuses.addr))
	dnstest.Run(t, h, []dnstest.Case{fails, viaAlias, remote, fails})
	if n := broken.asked.Load(); n != 4 { // the last came from the failure cache
		t.Errorf("asked %d times for what failed just now", n)
	}
	h = forwarder(t, src, func(c *resolve.Config) {
		c.Recursors, c.RecursorTimeout = []string{silent.addr}, 50*time.Millisecond
	})
	fails.EDE = "23 recursor " + silent.addr + ": no reply in 50ms"
	dnstest.Run(t, h, []dnstest.Case{fails})
}

// TestOverload checks that queries waiting for recursors are limited, and do not delay local answers.
func TestOverload(t *testing.T) {
	asked, release := make(chan struct{}), make(chan struct{})
	slow := newUpstream(t, func(_ string, m *mdns.Msg) {
		close(asked)
		<-release
		m.Answer = []mdns.RR{rr(t, "example.com. 300 A 192.0.2.1")}
	})
	h := forwarder(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) {
		dnstest.WithRecursors(slow.addr)(c)
		c.Limits.Forwards = 1
	})
	done := make(chan struct{})
	go func() {
		defer close(done)
		reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "example.com. A", With: "rd"})
		if len(reply.Answer) != 1 {
			t.Errorf("the one that waited got %s", reply)
		}
	}()
	<-asked
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "example.com. A", With: "rd", EDNS: "1232", Rcode: "SERVFAIL", Flags: "rd ra", EDE: "23 too many queries wait for recursors"},
		{Ask: "web.service.consul. A", With: "rd", Flags: "aa rd ra", Answer: webA},
	})
	close(release)
	<-done
}

func TestRandomStrategy(t *testing.T) {
	a, b := newUpstream(t, always(t, "0")), newUpstream(t, always(t, "0"))
	h := forwarder(t, dnstest.SourceOf(state.New()), func(c *resolve.Config) {
		dnstest.WithRecursors(a.addr, b.addr)(c)
		c.RecursorStrategy = resolve.Random
	})
	for range 60 { // one of them left out by chance: 2^-59
		dnstest.Ask(t, h, dnstest.Case{Ask: "example.com. A", With: "rd"})
	}
	if a.asked.Load() == 0 || b.asked.Load() == 0 {
		t.Errorf("asked %d and %d times", a.asked.Load(), b.asked.Load())
	}
}

// TestReplyIsCached varies one query. The upstream is asked once per variant that can have a different answer.
func TestReplyIsCached(t *testing.T) {
	u := newUpstream(t, func(_ string, m *mdns.Msg) {
		q := m.Question[0]
		m.Compress = true // so that names point into the question and take its case
		m.Answer = []mdns.RR{rr(t, q.Name+" 3600 CNAME cdn."+q.Name), rr(t, "cdn."+q.Name+" 3600 A 192.0.2.1")}
	})
	h := forwarder(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), dnstest.WithRecursors(u.addr))
	for _, c := range []struct {
		ask, with, edns, from string
		asked                 int32 // so far
	}{
		{"www.example.com.", "rd", "", "", 1},
		{"www.example.com.", "rd", "1232", "10.1.1.1", 1},
		{"WWW.eXample.com.", "rd", "", "", 1},
		{"www.example.com.", "rd", "1232 do", "", 2},
		{"www.example.com.", "rd cd", "1232 do", "", 3},
		{"www.example.com.", "rd cd", "", "", 4},
		{"www.example.com.", "rd", "", "203.0.113.9", 4}, // a public client is refused, even from the cache
		{"www.example.com.", "", "", "", 4},
		{"www.Example.com.", "rd", "", "", 4},
	} {
		reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: c.ask + " A", With: c.with, EDNS: c.edns, From: c.from})
		if got := u.asked.Load(); got != c.asked {
			t.Errorf("%+v: asked %d times, want %d", c, got, c.asked)
		}
		if c.from == "203.0.113.9" || c.with == "" {
			if reply.Rcode != mdns.RcodeRefused {
				t.Errorf("%+v: %s", c, reply)
			}
			continue
		}
		if len(reply.Answer) != 2 || reply.Answer[0].Header().Name != c.ask || reply.Answer[1].Header().Name != "cdn."+c.ask {
			t.Errorf("%+v: %s", c, reply)
		}
		if ttl := reply.Answer[0].Header().Ttl; ttl > 3600 || ttl < 3000 {
			t.Errorf("TTL %d", ttl)
		}
	}
}

// Consul's series for domain queries leaves out reverse lookups and the recursors' answers, cached or not.
func TestDomainQueriesAreCountedApart(t *testing.T) {
	reg := metrics.New(metrics.Build{})
	reg.AddConsulNames(metrics.ConsulAgent{Node: "n1"})
	cfg := resolve.DefaultConfig()
	cfg.Recursors = []string{newUpstream(t, always(t, "3600")).addr}
	h, err := dns.NewHandler(cfg, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), dns.Deps{Metrics: reg.DNS, Recursor: reg.Recursor})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Recursors().Close()
	cache := h.NewCacheDriver(true, 1)
	for _, ask := range []string{"web.service.consul. A", "www.example.com. A", "1.0.0.10.in-addr.arpa. PTR"} {
		dnstest.Ask(t, h, dnstest.Case{Ask: ask, With: "rd"})
	}
	before := domainQueries(t, reg)
	for _, name := range []string{"web.service.consul.", "www.example.com."} {
		query, err := new(mdns.Msg).SetQuestion(name, mdns.TypeA).Pack()
		if err != nil {
			t.Fatal(err)
		}
		for range 3 {
			if _, ok := cache.Answer(make([]byte, 1232), query, dnstest.Localhost); !ok {
				t.Fatalf("%s needs the slow path", name)
			}
		}
	}
	cache.FlushMetrics()
	if after := domainQueries(t, reg); before != 1 || after != 4 {
		t.Errorf("counted %d and then %d, want 1 and 4", before, after)
	}
}

func domainQueries(t *testing.T, reg *metrics.Registry) uint64 {
	t.Helper()
	reading, err := reg.Read()
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range reading.Observations {
		if o.Name == "consul_dns_domain_query" {
			return o.Count
		}
	}
	return 0
}

// TestRecursorReload checks that a reload keeps the cache only if the recursors are the same.
func TestRecursorReload(t *testing.T) {
	a, b := newUpstream(t, always(t, "3600")), newUpstream(t, always(t, "3600"))
	cfg := resolve.DefaultConfig()
	cfg.Addrs = []string{"127.0.0.1:0"}
	dnstest.WithRecursors(a.addr)(&cfg)
	s, err := server.New(cfg, dnstest.SourceOf(state.New()), server.Deps{Deps: dnstest.NewDeps()})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for _, c := range []struct {
		name         string
		change       func(*resolve.Config)
		askedA, also int32
	}{
		{"first", func(*resolve.Config) {}, 1, 0},
		{"other settings", func(c *resolve.Config) { c.NodeTTL, c.RecursorTimeout = time.Minute, time.Minute }, 1, 0},
		{"other strategy", func(c *resolve.Config) { c.RecursorStrategy = resolve.Random }, 1, 0},
		{"other recursors", func(c *resolve.Config) { c.Recursors = []string{b.addr} }, 1, 1},
		{"back again", func(c *resolve.Config) { c.Recursors = []string{a.addr} }, 2, 1},
		{"other size", func(c *resolve.Config) { c.RecursorCache = 1 << 20 }, 3, 1},
		{"no cache", func(c *resolve.Config) { c.RecursorCache = 0 }, 4, 1},
		{"still none", func(c *resolve.Config) { c.NodeTTL = 0 }, 5, 1},
	} {
		c.change(&cfg)
		if err := s.Reload(cfg); err != nil {
			t.Fatal(err)
		}
		reply, _ := dnstest.Ask(t, s.WithoutHedges(), dnstest.Case{Ask: "example.com. A", With: "rd"})
		if len(reply.Answer) != 1 || a.asked.Load() != c.askedA || b.asked.Load() != c.also {
			t.Errorf("%s: asked %d and %d times, want %d and %d", c.name, a.asked.Load(), b.asked.Load(), c.askedA, c.also)
		}
	}
	cfg.Recursors = nil
	if err := s.Reload(cfg); err != nil {
		t.Fatal(err)
	}
	if reply, _ := dnstest.Ask(t, s.Handler, dnstest.Case{Ask: "example.com. A", With: "rd"}); reply.Rcode != mdns.RcodeRefused {
		t.Errorf("answered without recursors: %s", reply)
	}
}

// TestDomainsAlone has recursors for some domains and none for the rest.
func TestDomainsAlone(t *testing.T) {
	u := newUpstream(t, always(t, "0"))
	h := forwarder(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) {
		c.RecursorTimeout, c.RecursorDomains = time.Minute, map[string][]string{"corp.example": {u.addr}, "10.0.0.0/9": {u.addr}}
	})
	for name, want := range map[string]string{
		"db.corp.example. A": "NOERROR A", "example.com. A": "REFUSED", "far.service.consul. A": "NOERROR CNAME",
		"9.9.127.10.in-addr.arpa. PTR": "NOERROR A", "9.9.128.10.in-addr.arpa. PTR": "NXDOMAIN", "12.0.0.10.in-addr.arpa. PTR": "NOERROR PTR",
	} {
		reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: name, With: "rd"})
		got := mdns.RcodeToString[reply.Rcode]
		if n := len(reply.Answer); n > 0 {
			got += " " + mdns.TypeToString[reply.Answer[n-1].Header().Rrtype]
		}
		if got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}

// TestRecursorInZone uses a recursor address with an IPv6 zone and a port.
func TestRecursorInZone(t *testing.T) {
	testhost.NeedAddrs(t, "::1")

	src := dnstest.SourceOf(dnstest.Catalog(t, dnstest.World))
	up, _ := dnstest.StartServer(t, src, func(c *resolve.Config) { c.Addrs, c.Domain = []string{"[::1]:0"}, "up.example" })
	h := forwarder(t, src, dnstest.WithRecursors("[::1%"+testhost.LoopbackName(t)+"]:"+dnstest.PortOf(up.Addrs()[0])))
	dnstest.Run(t, h, []dnstest.Case{{Ask: "n2.node.up.example. A", With: "rd", Answer: "n2.node.up.example. A 10.0.0.12", Flags: "rd ra"}})
}

// TestTargetsOutside checks that recursors supply the addresses of external SRV targets.
func TestTargetsOutside(t *testing.T) {
	u := newUpstream(t, func(_ string, m *mdns.Msg) {
		q := m.Question[0]
		name := strings.ToLower(q.Name)
		switch {
		case name == "silent.example.com.":
			m.Response = false
		case name == "www.example.com.":
			m.Answer = []mdns.RR{rr(t, q.Name+" 60 CNAME cdn.example.net.")}
			if q.Qtype == mdns.TypeA {
				m.Answer = append(m.Answer, rr(t, "cdn.example.net. 50 A 192.0.2.1"), rr(t, "cdn.example.net. 50 A 192.0.2.2"))
			}
		case q.Qtype == mdns.TypeAAAA:
			m.Answer = []mdns.RR{rr(t, q.Name+" 70 AAAA 2001:db8::1")}
		}
	})
	h := dnstest.NewHandler(t, dnstest.SourceOf(dnstest.Catalog(t, `
node n1 10.0.0.1
service n1 web id=1 addr=www.example.com port=1
service n1 web id=2 addr=WWW.example.com port=2
service n1 web id=3 addr=six.example.com port=3
service n1 web id=4 port=4
service n1 slow addr=silent.example.com port=5`)), func(c *resolve.Config) {
		dnstest.WithRecursors(u.addr)(c)
		c.Records = []string{"_ldap._tcp SRV 0 5 389 six.example.com."}
	})
	const answer = `web.service.consul. SRV 1 1 1 www.example.com.
		web.service.consul. SRV 1 1 2 WWW.example.com.
		web.service.consul. SRV 1 1 3 six.example.com.
		web.service.consul. SRV 1 1 4 n1.node.dc1.consul.`
	const known = "n1.node.dc1.consul. A 10.0.0.1\n"
	reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "web.service.consul. SRV", With: "rd", EDNS: "1232"})
	var extra []string
	for _, rr := range reply.Extra {
		if f := strings.Fields(strings.ToLower(rr.String())); len(f) == 5 { // OPT is longer
			extra = append(extra, f[0]+" "+f[3]+" "+f[4])
		}
	}
	for _, want := range []string{"n1.node.dc1.consul. a 10.0.0.1", "www.example.com. cname cdn.example.net.", "cdn.example.net. a 192.0.2.1",
		"cdn.example.net. a 192.0.2.2", "six.example.com. aaaa 2001:db8::1"} {
		if n := strings.Count(strings.Join(extra, "\n")+"\n", want+"\n"); n != 1 {
			t.Errorf("%q is there %d times in\n%s", want, n, strings.Join(extra, "\n"))
		}
	}
	dnstest.Run(t, h, []dnstest.Case{
		{Name: "a stranger has no recursors", Ask: "web.service.consul. SRV", With: "rd", From: "203.0.113.9", Flags: "aa rd", Answer: answer, Extra: known},
		{Name: "nor has who wants none", Ask: "web.service.consul. SRV", Flags: "aa ra", Answer: answer, Extra: known},
		{Name: "an answer does not wait for ever", Ask: "slow.service.consul. SRV", With: "rd", Flags: "aa rd ra", Answer: "slow.service.consul. SRV 1 1 5 silent.example.com."},
	})
	configured, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "_ldap._tcp.consul. SRV", With: "rd"})
	if len(configured.Extra) != 1 || configured.Extra[0].Header().Rrtype != mdns.TypeAAAA {
		t.Errorf("a configured record has %v", configured.Extra)
	}
}

// TestRecursorsWithoutEDNS uses upstreams that reject EDNS in the ways of real software. The first queries must still
// be answered, and later ones must be sent without OPT.
func TestRecursorsWithoutEDNS(t *testing.T) {
	const questions = 5
	for name, c := range map[string]struct {
		takes func(w mdns.ResponseWriter, m *mdns.Msg) // handles a query with an OPT record
		tries int32                                    // queries with OPT until EDNS is turned off
	}{
		"FORMERR": {func(w mdns.ResponseWriter, m *mdns.Msg) { _ = w.WriteMsg(m.SetRcode(m, mdns.RcodeFormatError)) }, 1},
		"NOTIMP":  {func(w mdns.ResponseWriter, m *mdns.Msg) { _ = w.WriteMsg(m.SetRcode(m, mdns.RcodeNotImplemented)) }, 1},
		"FORMERR, a header alone": {func(w mdns.ResponseWriter, m *mdns.Msg) {
			m.Response, m.Rcode, m.Question = true, mdns.RcodeFormatError, nil
			_ = w.WriteMsg(m)
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var withOPT atomic.Int32
			u := newScripted(t, func(_ string, w mdns.ResponseWriter, q, m *mdns.Msg) {
				if q.IsEdns0() != nil {
					withOPT.Add(1)
					c.takes(w, m)
					return
				}
				m.Answer = []mdns.RR{rr(t, m.Question[0].Name+" 0 A 192.0.2.1")}
				_ = w.WriteMsg(m)
			})
			h := dnstest.NewHandler(t, dnstest.SourceOf(state.New()), dnstest.WithRecursors(u.addr))
			for range questions {
				dnstest.Run(t, h, []dnstest.Case{{Ask: "example.com. A", With: "rd", EDNS: "1232", Flags: "rd ra", Answer: "example.com. 0 A 192.0.2.1"}})
			}
			// A hedged request may add one on a slow machine.
			if n := withOPT.Load(); n < c.tries || n > c.tries+1 {
				t.Errorf("asked %d times with EDNS, want %d", n, c.tries)
			}
		})
	}
}

// TestFormatErrorOfEDNS checks that a FORMERR with an OPT record is not retried without EDNS.
func TestFormatErrorOfEDNS(t *testing.T) {
	u := newUpstream(t, func(_ string, m *mdns.Msg) {
		m.Rcode = mdns.RcodeFormatError
		m.SetEdns0(1232, false)
	})
	dnstest.Run(t, forwarder(t, dnstest.SourceOf(state.New()), dnstest.WithRecursors(u.addr)), []dnstest.Case{
		{Ask: "example.com. A", With: "rd", EDNS: "1232", Rcode: "SERVFAIL", Flags: "rd ra", EDE: "23 recursor " + u.addr + ": says FORMERR"},
	})
	if n := u.asked.Load(); n != 1 {
		t.Errorf("asked %d times", n)
	}
}

// TestTruncatedReplies uses upstreams that truncate over UDP and fail over TCP. The truncated reply is passed on with
// TC, unless another upstream has the complete one.
func TestTruncatedReplies(t *testing.T) {
	dnstest.Slow(t)
	for name, serve := range map[string]func(w mdns.ResponseWriter, m *mdns.Msg){ // over TCP
		"cut again": func(w mdns.ResponseWriter, m *mdns.Msg) { _ = w.WriteMsg(m) },
		"silent":    func(mdns.ResponseWriter, *mdns.Msg) {},
		"hangs up":  func(w mdns.ResponseWriter, _ *mdns.Msg) { _ = w.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := newScripted(t, func(network string, w mdns.ResponseWriter, _, m *mdns.Msg) {
				m.Truncated = true
				m.Answer = []mdns.RR{rr(t, m.Question[0].Name+" 300 A 192.0.2.1")}
				if network == "udp" {
					_ = w.WriteMsg(m)
				} else {
					serve(w, m)
				}
			})
			short := func(c *resolve.Config) {
				if name == "silent" { // only this case waits for the timeout
					c.RecursorTimeout = 2 * time.Second
				}
			}
			src := dnstest.SourceOf(state.New())
			h := forwarder(t, src, func(c *resolve.Config) { dnstest.WithRecursors(u.addr)(c); short(c) })
			cut := dnstest.Case{Ask: "example.com. A", With: "rd", Flags: "tc rd ra", Answer: "example.com. 300 A 192.0.2.1"}
			dnstest.Run(t, h, []dnstest.Case{cut, cut}) // it is not cached
			if u.tcp.Load() != 2 {
				t.Errorf("asked %d times over TCP, want once for each question", u.tcp.Load())
			}
			whole := newUpstream(t, func(_ string, m *mdns.Msg) {
				m.Answer = []mdns.RR{rr(t, m.Question[0].Name+" 300 A 192.0.2.1"), rr(t, m.Question[0].Name+" 300 A 192.0.2.2")}
			})
			h = forwarder(t, src, func(c *resolve.Config) { dnstest.WithRecursors(u.addr, whole.addr)(c); short(c) })
			dnstest.Run(t, h, []dnstest.Case{{Ask: "example.com. A", With: "rd", Flags: "rd ra", Answer: "example.com. 30 A 192.0.2.1\nexample.com. 30 A 192.0.2.2"}})
		})
	}
}

// TestTruncatedWithinRecord uses a closed TCP port and a UDP reply that ends within a record. Only the question is
// passed on.
func TestTruncatedWithinRecord(t *testing.T) {
	l, pc := dnstest.Listen(t)
	_ = l.Close()
	s := &mdns.Server{PacketConn: pc, Handler: mdns.HandlerFunc(func(w mdns.ResponseWriter, q *mdns.Msg) {
		m := new(mdns.Msg).SetReply(q)
		m.Truncated = true
		m.Answer = []mdns.RR{rr(t, m.Question[0].Name+" 300 A 192.0.2.1")}
		msg, err := m.Pack()
		if err != nil {
			t.Error(err)
		}
		_, _ = w.Write(msg[:len(msg)-3])
	})}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = s.ActivateAndServe()
	}()
	defer func() {
		_ = pc.Close()
		<-done
	}()
	dnstest.Run(t, forwarder(t, dnstest.SourceOf(state.New()), dnstest.WithRecursors(pc.LocalAddr().String())), []dnstest.Case{{Ask: "example.com. A", With: "rd", Flags: "tc rd ra"}})
}

// The DS records of a zone are in its parent (RFC 4035 section 3.1.4.1).
func TestDSOfTheApex(t *testing.T) {
	const ds = "consul.example.com. 60 DS 1 13 99 00"
	u := newUpstream(t, func(_ string, m *mdns.Msg) {
		if m.Question[0].Name == "consul.example.com." {
			m.Answer = []mdns.RR{rr(t, ds)}
		} else {
			m.Rcode = mdns.RcodeNameError
		}
	})
	for _, tt := range []struct {
		domain, ask, with string
		answers           int
		forwarded         int32
	}{
		{"consul.example.com", "consul.example.com.", "rd", 1, 1},
		{"consul.example.com", "consul.example.com.", "", 0, 0},
		{"consul.example.com", "service.consul.example.com.", "rd", 0, 0},
		{"consul.internal", "consul.internal.", "rd", 0, 1}, // the recursor's NXDOMAIN would deny all our names
		{"consul", "consul.", "rd", 0, 0},
	} {
		h := forwarder(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) { c.Domain, c.Recursors = tt.domain, []string{u.addr} })
		before := u.asked.Load()
		reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: tt.ask + " DS", With: tt.with})
		if forwarded := u.asked.Load() - before; reply.Rcode != mdns.RcodeSuccess || len(reply.Answer) != tt.answers || forwarded != tt.forwarded {
			t.Errorf("%+v: forwarded %d times: %v", tt, forwarded, reply)
		}
	}
}
