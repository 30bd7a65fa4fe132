package dns_test

import (
	"sync/atomic"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// upstream is a fake recursor on loopback. It serves until the test ends.
type upstream struct {
	addr  string
	asked atomic.Int32 // over UDP and TCP
	tcp   atomic.Int32
	rd    atomic.Bool
}

// newUpstream starts an upstream that sends the reply as answer has filled it in. ID 0 suppresses the reply.
func newUpstream(t *testing.T, answer func(network string, reply *mdns.Msg)) *upstream {
	t.Helper()
	return newScripted(t, func(network string, w mdns.ResponseWriter, _, reply *mdns.Msg) {
		answer(network, reply)
		if reply.Id != 0 {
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
