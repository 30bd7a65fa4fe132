package client_test

import (
	"net"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/contrib/testkit/testwait"
	"muster/dns/client"
	"muster/dns/dnstest"
)

func query(t *testing.T, server, name, qtype string, o client.Options) *client.Reply {
	t.Helper()
	if o.Timeout == 0 {
		o.Timeout = testwait.Timeout
	}
	r, err := client.Query(t.Context(), server, name, qtype, o)
	if err != nil {
		t.Fatalf("%s %s: %v", name, qtype, err)
	}
	return r
}

// serve starts a server that sends whatever answer writes, and returns its address. reply echoes the query.
func serve(t *testing.T, answer func(network string, w mdns.ResponseWriter, query, reply *mdns.Msg)) string {
	t.Helper()
	return dnstest.Serve(t, func(network string, w mdns.ResponseWriter, query *mdns.Msg) {
		answer(network, w, query, new(mdns.Msg).SetReply(query))
	})
}

// TestClientWaitsForItsReply sends unrelated packets before the reply.
func TestClientWaitsForItsReply(t *testing.T) {
	u := serve(t, func(_ string, w mdns.ResponseWriter, query, reply *mdns.Msg) {
		other := reply.Copy()
		other.Id++
		_ = w.WriteMsg(other)
		other = reply.Copy()
		other.Question[0].Name = "other.example.com."
		_ = w.WriteMsg(other)
		_ = w.WriteMsg(query) // not a response
		_, _ = w.Write([]byte("short"))
		answer, err := mdns.NewRR(`www.example.com. 60 TXT "two  blanks" "a\009tab"`)
		if err != nil {
			t.Error(err)
		}
		reply.Answer = []mdns.RR{answer}
		_ = w.WriteMsg(reply)
	})
	r := query(t, u, "www.example.com", "TXT", client.Options{})
	if len(r.Answer) != 1 || r.Answer[0] != `www.example.com. 60 IN TXT "two  blanks" "a\009tab"` || r.EDNS != nil {
		t.Errorf("got %+v", r)
	}
}

func TestClientShowsErrorReplies(t *testing.T) {
	u := serve(t, func(_ string, w mdns.ResponseWriter, query, _ *mdns.Msg) {
		bare := &mdns.Msg{MsgHdr: mdns.MsgHdr{Id: query.Id, Response: true, Rcode: mdns.RcodeFormatError}}
		_ = w.WriteMsg(bare)
	})
	if r := query(t, u, "a", "A", client.Options{}); r.Rcode != "FORMERR" || r.Question != "" {
		t.Errorf("got %+v", r)
	}
}

func TestClientWithoutReply(t *testing.T) {
	silent := serve(t, func(string, mdns.ResponseWriter, *mdns.Msg, *mdns.Msg) {})
	cut := serve(t, func(network string, w mdns.ResponseWriter, _, reply *mdns.Msg) {
		if reply.Truncated = true; network == "udp" {
			_ = w.WriteMsg(reply)
			return
		}
		_ = w.Close()
	})
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	gone := closed.Addr().String()
	_ = closed.Close()
	for _, c := range []struct {
		server, name, qtype string
		o                   client.Options
		want                string
	}{
		{silent, "a", "A", client.Options{Timeout: 50 * time.Millisecond}, "(udp): no reply in 50ms"},
		{silent, "a", "A", client.Options{Timeout: 50 * time.Millisecond, TCP: true}, "(tcp): no reply in 50ms"},
		{cut, "a", "A", client.Options{Timeout: testwait.Timeout}, "the reply over UDP is cut short, and over TCP: "},
		{gone, "a", "A", client.Options{TCP: true}, "connection refused"},
		{gone, "a..b", "A", client.Options{}, "is not a domain name"},
		{gone, "a", "bogus", client.Options{}, "is not a record type"},
	} {
		if r, err := client.Query(t.Context(), c.server, c.name, c.qtype, c.o); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %s: %v, %v, want %q", c.name, c.qtype, r, err, c.want)
		}
	}
}
