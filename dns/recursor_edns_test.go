package dns_test

import (
	"sync/atomic"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog/state"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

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
		"silence": {func(mdns.ResponseWriter, *mdns.Msg) {}, 2},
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
				t.Errorf("asked %d times over TCP, want anew for each question", u.tcp.Load())
			}
			whole := newUpstream(t, func(_ string, m *mdns.Msg) {
				m.Answer = []mdns.RR{rr(t, m.Question[0].Name+" 300 A 192.0.2.1"), rr(t, m.Question[0].Name+" 300 A 192.0.2.2")}
			})
			h = forwarder(t, src, func(c *resolve.Config) { dnstest.WithRecursors(u.addr, whole.addr)(c); short(c) })
			dnstest.Run(t, h, []dnstest.Case{{Ask: "example.com. A", With: "rd", Flags: "rd ra", Answer: "example.com. 300 A 192.0.2.1\nexample.com. 300 A 192.0.2.2"}})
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
