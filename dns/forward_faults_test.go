package dns_test

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog/state"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
	"muster/metrics"
)

// TestLyingUpstreams uses upstreams that send mismatched replies, with or without the real one. A mismatched reply must
// never reach the client, and the real one must.
func TestLyingUpstreams(t *testing.T) {
	truth := func(m *mdns.Msg) { m.Answer = []mdns.RR{rr(t, m.Question[0].Name+" 300 A 192.0.2.1")} }
	lie := func(w mdns.ResponseWriter, m *mdns.Msg, change func(*mdns.Msg)) {
		lie := m.Copy()
		lie.Answer = []mdns.RR{rr(t, m.Question[0].Name+" 300 A 203.0.113.66")}
		change(lie)
		_ = w.WriteMsg(lie)
	}
	lies := map[string]func(*mdns.Msg){
		"id":       func(m *mdns.Msg) { m.Id++ },
		"name":     func(m *mdns.Msg) { m.Question[0].Name = "x" + m.Question[0].Name[1:] },
		"type":     func(m *mdns.Msg) { m.Question[0].Qtype = mdns.TypeMX },
		"class":    func(m *mdns.Msg) { m.Question[0].Qclass = mdns.ClassCHAOS },
		"question": func(m *mdns.Msg) { m.Question = nil },
		"query":    func(m *mdns.Msg) { m.Response = false },
	}
	src := dnstest.SourceOf(state.New())
	for name, change := range lies {
		answered := dnstest.Case{Name: name + " first", Ask: "www.example.com. A", With: "rd", Flags: "rd ra", Answer: "www.example.com. 300 A 192.0.2.1"}
		first := newScripted(t, func(network string, w mdns.ResponseWriter, _, m *mdns.Msg) {
			if network == "udp" {
				lie(w, m, change)
			}
			truth(m)
			_ = w.WriteMsg(m)
		})
		dnstest.Run(t, forwarder(t, src, dnstest.WithRecursors(first.addr)), []dnstest.Case{answered})
		if first.tcp.Load() > 0 {
			t.Errorf("%s: retried over TCP after one forged reply", name)
		}

		answered.Name = name + " only, but over TCP"
		flood := newScripted(t, func(network string, w mdns.ResponseWriter, _, m *mdns.Msg) {
			if network == "udp" {
				for range 5 {
					lie(w, m, change)
				}
				return
			}
			truth(m)
			_ = w.WriteMsg(m)
		})
		dnstest.Run(t, forwarder(t, src, dnstest.WithRecursors(flood.addr)), []dnstest.Case{answered})
		if flood.tcp.Load() != 1 {
			t.Errorf("%s: asked %d times over TCP", name, flood.tcp.Load())
		}
		always := newScripted(t, func(_ string, w mdns.ResponseWriter, _, m *mdns.Msg) {
			for range 5 {
				lie(w, m, change)
			}
		})
		h := forwarder(t, src, func(c *resolve.Config) {
			dnstest.WithRecursors(always.addr)(c)
			c.RecursorTimeout = time.Second
		})
		dnstest.Run(t, h, []dnstest.Case{{Name: name + " always", Ask: "www.example.com. A", With: "rd", Rcode: "SERVFAIL", Flags: "rd ra"}})
	}
}

// TestLetterCase uses simple upstreams that know a name only in lower case, or change the case of the question.
func TestLetterCase(t *testing.T) {
	for name, change := range map[string]func(string) string{"keeps": strings.Clone, "lowers": strings.ToLower, "raises": strings.ToUpper} {
		u := newUpstream(t, func(_ string, m *mdns.Msg) {
			if m.Question[0].Name != "www.example.com." {
				m.Rcode = mdns.RcodeNameError
				return
			}
			m.Question[0].Name = change(m.Question[0].Name)
			m.Answer = []mdns.RR{rr(t, m.Question[0].Name+" 0 A 192.0.2.1")}
		})
		dnstest.Run(t, forwarder(t, dnstest.SourceOf(state.New()), dnstest.WithRecursors(u.addr)), []dnstest.Case{
			{Name: name, Ask: "wwW.exaMple.coM. A", With: "rd", Flags: "rd ra", Answer: "wwW.exaMple.coM. A 192.0.2.1"},
		})
		if u.asked.Load() != 1 {
			t.Errorf("%s: asked %d times", name, u.asked.Load())
		}
	}
}

// TestUselessReplies uses upstreams whose replies match the query but are unusable.
func TestUselessReplies(t *testing.T) {
	for name, c := range map[string]struct {
		serve func(network string, w mdns.ResponseWriter, query, reply *mdns.Msg)
		says  string
	}{
		"records that are none": {func(_ string, w mdns.ResponseWriter, _, m *mdns.Msg) {
			msg, _ := m.Pack()
			msg[7] = 9 // ANCOUNT
			_, _ = w.Write(append(msg, 0xc0, 12, 0, 1))
		}, "reply cannot be read"},
		"a code of its own": {func(_ string, w mdns.ResponseWriter, _, m *mdns.Msg) {
			m.Rcode = 11
			_ = w.WriteMsg(m)
		}, "says DSOTYPENI"},
	} {
		t.Run(name, func(t *testing.T) {
			u := newScripted(t, c.serve)
			h := forwarder(t, dnstest.SourceOf(state.New()), func(cfg *resolve.Config) {
				cfg.Recursors, cfg.RecursorTimeout = []string{u.addr}, time.Minute
			})
			reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "www.example.com. A", With: "rd", EDNS: "1232"})
			if ede := dnstest.EDE(reply); reply.Rcode != mdns.RcodeServerFailure || !strings.HasPrefix(ede, "23 recursor "+u.addr+": "+c.says) {
				t.Errorf("EDE %q, reply %s", ede, reply)
			}
		})
	}
}

// TestWrongSource sends a matching reply from another socket before the upstream's.
func TestWrongSource(t *testing.T) {
	u := newScripted(t, func(_ string, w mdns.ResponseWriter, _, m *mdns.Msg) {
		forged := m.Copy()
		forged.Answer = []mdns.RR{rr(t, m.Question[0].Name+" 300 A 203.0.113.66")}
		msg, err := forged.Pack()
		if err != nil {
			t.Error(err)
		}
		for _, from := range []string{"127.0.0.1:0", "127.0.0.2:0"} {
			stranger, err := net.ListenPacket("udp", from)
			if err != nil {
				continue // not every system has 127.0.0.2
			}
			_, _ = stranger.WriteTo(msg, w.RemoteAddr())
			_ = stranger.Close()
		}
		m.Answer = []mdns.RR{rr(t, m.Question[0].Name+" 300 A 192.0.2.1")}
		_ = w.WriteMsg(m)
	})
	dnstest.Run(t, forwarder(t, dnstest.SourceOf(state.New()), dnstest.WithRecursors(u.addr)), []dnstest.Case{
		{Ask: "www.example.com. A", With: "rd", Flags: "rd ra", Answer: "www.example.com. 300 A 192.0.2.1"},
	})
}

// TestPortsAndIDs checks that IDs and source ports are random.
func TestPortsAndIDs(t *testing.T) {
	const questions = 100
	seen := make(chan [2]uint16, questions)
	u := newScripted(t, func(_ string, w mdns.ResponseWriter, q, m *mdns.Msg) {
		seen <- [2]uint16{q.Id, netip.MustParseAddrPort(w.RemoteAddr().String()).Port()}
		_ = w.WriteMsg(m)
	})
	h := forwarder(t, dnstest.SourceOf(state.New()), dnstest.WithRecursors(u.addr))
	ids, ports := map[uint16]bool{}, map[uint16]bool{}
	for range questions {
		dnstest.Ask(t, h, dnstest.Case{Ask: "www.example.com. A", With: "rd"})
		s := <-seen
		ids[s[0]], ports[s[1]] = true, true
	}
	if len(ids) < questions*9/10 || len(ports) < questions/2 { // practically impossible by chance
		t.Errorf("%d ids and %d ports in %d queries", len(ids), len(ports), questions)
	}
}

// TestForwardLoop uses an upstream that forwards every query back to us.
func TestForwardLoop(t *testing.T) {
	var h atomic.Pointer[dns.Handler]
	back := newScripted(t, func(_ string, w mdns.ResponseWriter, q, _ *mdns.Msg) {
		msg, err := q.Pack()
		if err != nil {
			t.Error(err)
		}
		if reply := dnstest.Exchange(h.Load(), msg, true); reply != nil {
			_, _ = w.Write(reply)
		}
	})
	h.Store(dnstest.NewHandler(t, dnstest.SourceOf(state.New()), dnstest.WithRecursors(back.addr)))
	dnstest.Run(t, h.Load(), []dnstest.Case{{Ask: "1.0.0.10.in-addr.arpa. PTR", With: "rd", EDNS: "1232", Rcode: "SERVFAIL", Flags: "rd ra",
		EDE: "23 recursor " + back.addr + ": forwarding loop: it sends this name back to muster"}})
}

// TestDeadUpstreamIsAskedLast checks that only the first query tries a dead upstream, and what the metrics say.
func TestDeadUpstreamIsAskedLast(t *testing.T) {
	good := newUpstream(t, always(t, "0"))
	m := metrics.New(metrics.Build{})
	cfg := resolve.DefaultConfig()
	cfg.Recursors, cfg.RecursorTimeout = []string{dnstest.DeadAddr(t), good.addr}, time.Minute
	h, err := dns.NewHandler(cfg, dnstest.SourceOf(state.New()), dns.Deps{Metrics: m.DNS, Recursor: m.Recursor})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Recursors().Close()
	const questions = 20
	for range questions {
		if reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "www.example.com. A", With: "rd"}); len(reply.Answer) != 1 {
			t.Fatalf("no answer: %s", reply)
		}
	}
	counts := map[string]float64{}
	read, err := m.Read()
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range read.Counters {
		counts[v.Name+" "+v.Labels["result"]] = v.Value
	}
	if counts["muster_recursor_tries_total ok"] != questions || counts["muster_recursor_tries_total other"] != 1 || counts["muster_recursor_cache_total miss"] != questions {
		t.Errorf("counted %v", counts)
	}
}

// TestStaleAnswer checks the extended errors of expired answers, also at the end of an alias.
func TestStaleAnswer(t *testing.T) {
	dnstest.Slow(t)
	var broken atomic.Bool
	u := newUpstream(t, func(network string, m *mdns.Msg) {
		switch {
		case broken.Load():
			m.Rcode = mdns.RcodeServerFailure
		case m.Question[0].Name == "none.example.com.":
			m.Rcode, m.Ns = mdns.RcodeNameError, []mdns.RR{rr(t, "example.com. 1 SOA ns.example.com. h.example.com. 1 2 3 4 5")}
		default:
			always(t, "1")(network, m)
		}
	})
	h := forwarder(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), dnstest.WithRecursors(u.addr))
	cases := []dnstest.Case{
		{Ask: "www.example.com. A", With: "rd", EDNS: "1232", Flags: "rd ra", Answer: "www.example.com. 30 A 192.0.2.1", EDE: "3"},
		{Ask: "none.example.com. A", With: "rd", EDNS: "1232", Rcode: "NXDOMAIN", Flags: "rd ra", Ns: "example.com. 30 SOA ns.example.com. h.example.com. 1 2 3 4 5", EDE: "19"},
		{Ask: "far.service.consul. A", With: "rd", EDNS: "1232", Flags: "aa rd ra", Answer: "far.service.consul. CNAME www.example.com.\nwww.example.com. 30 A 192.0.2.1", EDE: "3"},
		{Ask: "www.example.com. A", From: dnstest.PublicClient, With: "rd", EDNS: "1232", Rcode: "REFUSED", Flags: "rd", EDE: "18"},
	}
	for _, c := range cases {
		dnstest.Ask(t, h, c)
	}
	broken.Store(true)
	time.Sleep(time.Second) // the TTL
	dnstest.Run(t, h, cases)
}

// TestCloseEndsWaits checks that Close cancels queries that wait for recursors.
func TestCloseEndsWaits(t *testing.T) {
	dnstest.Slow(t)
	asked := make(chan struct{}, 10)
	silent := newUpstream(t, func(_ string, m *mdns.Msg) {
		m.Response = false
		asked <- struct{}{}
	})
	cfg := resolve.DefaultConfig()
	cfg.Addrs = []string{"127.0.0.1:0"}
	cfg.Recursors, cfg.RecursorTimeout = []string{silent.addr}, time.Hour
	s, err := server.New(cfg, dnstest.SourceOf(state.New()), server.Deps{Deps: dnstest.NewDeps()})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	c := mdns.Client{Timeout: time.Minute}
	q := new(mdns.Msg).SetQuestion("www.example.com.", mdns.TypeA)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		<-asked
		_ = s.Close() // goleak checks that all goroutines have ended
	}()
	reply, _, err := c.ExchangeContext(ctx, q, s.Addrs()[0].String())
	if err == nil && reply.Rcode != mdns.RcodeServerFailure {
		t.Errorf("got %s", reply)
	}
	_ = s.Close()
}
