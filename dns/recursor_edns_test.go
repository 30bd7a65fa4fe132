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

// TestRecursorsWithoutEDNS asks upstreams that do not know the OPT record, each in the way of some
// software. The first questions get their answers, and later ones are put without the record.
func TestRecursorsWithoutEDNS(t *testing.T) {
	const questions = 5
	for name, c := range map[string]struct {
		takes func(w mdns.ResponseWriter, m *mdns.Msg) // a query with an OPT record
		tries int32                                    // with it, until it is known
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
			// A second try of a late question may add one on a slow machine.
			if n := withOPT.Load(); n < c.tries || n > c.tries+1 {
				t.Errorf("asked %d times with EDNS, want %d", n, c.tries)
			}
		})
	}
}

// TestFormatErrorOfEDNS: who answers FORMERR with an OPT record of his own has understood ours, and is not asked again.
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

// TestCutReplies: of upstreams whose reply is cut short and that have no more of it over TCP, that much is
// passed on, with TC; unless another has the whole.
func TestCutReplies(t *testing.T) {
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
			short := func(c *resolve.Config) { c.RecursorTimeout = 300 * time.Millisecond }
			src := dnstest.SourceOf(state.New())
			h := forwarder(t, src, func(c *resolve.Config) { dnstest.WithRecursors(u.addr)(c); short(c) })
			cut := dnstest.Case{Ask: "example.com. A", With: "rd", Flags: "tc rd ra", Answer: "example.com. 300 A 192.0.2.1"}
			dnstest.Run(t, h, []dnstest.Case{cut, cut}) // it is not kept either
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

// TestCutWithinRecord: the TCP port is closed, and the reply ends within a record. The question is left of it.
func TestCutWithinRecord(t *testing.T) {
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
