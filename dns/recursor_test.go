package dns_test

import (
	"net"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog/state"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
)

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
	silent := newUpstream(t, func(_ string, m *mdns.Msg) { m.Id = 0 })
	src := dnstest.SourceOf(dnstest.Catalog(t, dnstest.World))
	ask := dnstest.Case{Ask: "example.com. A", With: "rd", Flags: "rd ra", Answer: "example.com. 300 A 192.0.2.1"}

	dead := dnstest.DeadAddr(t)
	dnstest.Run(t, forwarder(t, src, dnstest.WithRecursors(broken.addr, dead, refuses.addr, good.addr)), []dnstest.Case{ask})
	if broken.asked.Load() != 1 || refuses.asked.Load() != 1 {
		t.Error("recursors were not asked in sequence")
	}
	fails := dnstest.Case{Ask: "example.com. A", With: "rd", EDNS: "1232", Rcode: "SERVFAIL", Flags: "rd ra",
		EDE: "23 recursor " + broken.addr + ": says SERVFAIL; recursor " + refuses.addr + ": says REFUSED"}
	viaAlias := fails
	viaAlias.Ask, viaAlias.Flags = "far.service.consul. A", "rd ra"
	afar := fails
	afar.From, afar.EDE = "10.9.9.9", "23"
	h := forwarder(t, src, dnstest.WithRecursors(broken.addr, refuses.addr))
	dnstest.Run(t, h, []dnstest.Case{fails, viaAlias, afar, fails})
	if n := broken.asked.Load(); n != 3 { // the last two came from the failure cache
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

// TestRecursorInZone uses a recursor address with an IPv6 zone and a port.
func TestRecursorInZone(t *testing.T) {
	if _, err := net.InterfaceByName("lo"); err != nil || !dnstest.HasIPv6() {
		t.Skip("this host has no IPv6, or no interface lo")
	}
	src := dnstest.SourceOf(dnstest.Catalog(t, dnstest.World))
	up, _ := dnstest.StartServer(t, src, func(c *resolve.Config) { c.Addrs, c.Domain = []string{"[::1]:0"}, "up.example" })
	h := forwarder(t, src, dnstest.WithRecursors("[::1%lo]:"+dnstest.PortOf(up.Addrs()[0])))
	dnstest.Run(t, h, []dnstest.Case{{Ask: "n2.node.up.example. A", With: "rd", Answer: "n2.node.up.example. A 10.0.0.12", Flags: "rd ra"}})
}
