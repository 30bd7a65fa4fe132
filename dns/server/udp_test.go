package server_test

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog/pkg/owndelay/delaytest"
	"muster/catalog/state"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
)

// TestLargeOverUDP requests replies over loopback that are smaller and larger than a batch buffer, and larger than the
// interface's MTU.
func TestLargeOverUDP(t *testing.T) {
	dnstest.Slow(t)
	state := dnstest.LargeCatalogOf(t, 1, 60, 2500)
	for _, way := range []string{"batches", "singles"} {
		for _, listen := range []string{"127.0.0.1:0", "0.0.0.0:0", "[::1]:0"} {
			if listen[0] == '[' && !testhost.HasAddr("::1") {
				continue
			}
			s := serverOf(t, state, listen)
			if way == "singles" {
				if err := server.ReadSingly(s); err != nil {
					t.Fatal(err)
				}
			}
			s.Start()
			to := s.Addrs()[0]
			if to.Addr().IsUnspecified() {
				to = netip.AddrPortFrom(dnstest.Localhost, to.Port())
			}
			for _, withNSIDToo := range []bool{false, true} { // which the cache does not answer
				for _, c := range []struct {
					service string
					want    int
				}{{"s60", 60}, {"s1", 1}, {"s2500", 0}, {"s2500", 0}, {"s60", 60}} {
					if c.want == 0 && runtime.GOOS != "linux" {
						continue // macOS and FreeBSD send at most 9,216 bytes, and the server knows their limits only as errors
					}

					m := new(mdns.Msg).SetQuestion(c.service+".service.consul.", mdns.TypeSRV)
					m.SetEdns0(mdns.MaxMsgSize, false)
					if withNSIDToo {
						m.IsEdns0().Option = []mdns.EDNS0{&mdns.EDNS0_NSID{Code: mdns.EDNS0NSID}}
					}
					client := mdns.Client{UDPSize: mdns.MaxMsgSize, Timeout: time.Minute}
					reply, _, err := client.Exchange(m, to.String())
					if err != nil {
						t.Fatalf("%s on %s, %s: %v", way, listen, c.service, err)
					}
					if c.want > 0 && (len(reply.Answer) != c.want || reply.Truncated) || c.want == 0 && (len(reply.Answer) < 800 || !reply.Truncated) || reply.IsEdns0() == nil {
						t.Errorf("%s on %s, %s: %d answers, TC %t", way, listen, c.service, len(reply.Answer), reply.Truncated)
					}
				}
			}
			_ = s.Close()
		}
	}
	if runtime.GOOS != "linux" {
		t.Log("the limits of an interface are known on Linux alone")
	}
}

// Each query comes after the reply to the one before, so each has to wake the same worker.
func TestLoneQueries(t *testing.T) {
	s := newServer(t, "127.0.0.1:0")
	s.Start()

	client := mdns.Client{Timeout: testwait.Timeout}
	conn, err := client.Dial(s.Addrs()[0].String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	for i := range 20 {
		query := new(mdns.Msg).SetQuestion("web.service.consul.", mdns.TypeA)
		if _, _, err := client.ExchangeWithConn(query, conn); err != nil {
			t.Fatalf("query %d: %v", i, err)
		}
	}
}

func serverOf(t *testing.T, state *state.State, listen string) *server.Server {
	t.Helper()
	cfg := resolve.DefaultConfig()
	cfg.Addrs, cfg.NSID = []string{listen}, "me"
	s, err := server.New(cfg, dnstest.LiveSource{State: state}, server.Deps{Deps: dnstest.NewDeps()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// TestBursts sends more packets than fit a batch: cache hits, slow queries and responses. Each query must get exactly
// one reply. It covers both read loops, on specific and wildcard addresses.
func TestBursts(t *testing.T) {
	for _, c := range []struct {
		way    string
		listen string
		host   string
	}{
		{"batches", "127.0.0.1:0", "127.0.0.1"}, {"batches", "0.0.0.0:0", "127.0.0.3"}, {"batches", "[::1]:0", "::1"}, {"batches", "[::]:0", "::1"},
		{"singles", "127.0.0.1:0", "127.0.0.1"}, {"singles", "0.0.0.0:0", "127.0.0.3"}, {"singles", "[::]:0", "::1"},
	} {
		t.Run(c.way+" on "+c.listen, func(t *testing.T) {
			testhost.NeedAddrs(t, c.host)

			s := newServer(t, c.listen)
			if c.way == "singles" {
				if err := server.ReadSingly(s); err != nil {
					t.Fatal(err)
				}
			}
			s.Start()
			burst(t, netip.AddrPortFrom(netip.MustParseAddr(c.host), s.Addrs()[0].Port()))
		})
	}
}

func newServer(t *testing.T, listen string) *server.Server {
	t.Helper()
	cfg := resolve.DefaultConfig()
	cfg.Addrs, cfg.NSID = []string{listen}, "me"
	deps := server.Deps{Deps: dnstest.NewDeps(), OwnDelay: delaytest.Start(t).Meter}
	s, err := server.New(cfg, dnstest.LiveSource{State: dnstest.Catalog(t, dnstest.SmallWorld)}, deps)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// burst uses a connected socket, so a reply from the wrong address is not received.
func burst(t *testing.T, to netip.AddrPort) {
	const queries = 150
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	asked := map[uint16][]byte{}
	for id := range uint16(queries) {
		var query []byte
		switch id % 5 {
		case 0, 1:
			query = dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 1232)
		case 2:
			query = dnstest.PackQuery(t, fmt.Sprintf("none%d.service.consul.", id), mdns.TypeSRV, 0)
		case 3:
			query = dnstest.PackQueryWith(t, "db.service.consul. SRV", dnstest.ForSlowPath)
		case 4:
			query = dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 0)
			query[2] |= 0x80 // a response
		}
		binary.BigEndian.PutUint16(query, id)
		if id%5 != 4 {
			asked[id] = query
		}
		if _, err := conn.Write(query); err != nil {
			t.Fatal(err)
		}
	}
	if err := conn.SetReadDeadline(time.Now().Add(testwait.Timeout)); err != nil {
		t.Fatal(err)
	}
	reply := make([]byte, 4096)
	for len(asked) > 0 {
		n, err := conn.Read(reply)
		if err != nil {
			t.Fatalf("%d queries have no reply: %v", len(asked), err)
		}
		m := new(mdns.Msg)
		if err := m.Unpack(reply[:n]); err != nil {
			t.Fatal(err)
		}
		query := asked[m.Id]
		if query == nil {
			t.Fatalf("a second reply, or one to a response: %s", m)
		}
		delete(asked, m.Id)
		q := new(mdns.Msg)
		if err := q.Unpack(query); err != nil {
			t.Fatal(err)
		}
		wantRcode, wantAnswers := mdns.RcodeSuccess, 1
		if m.Id%5 == 2 {
			wantRcode, wantAnswers = mdns.RcodeNameError, 0
		}
		if m.Question[0] != q.Question[0] || m.Rcode != wantRcode || len(m.Answer) != wantAnswers {
			t.Errorf("to %s\ncame %s", q, m)
		}
	}
}

// TestQuietSocketWakes alternates single queries, before which the worker sleeps, with bursts.
func TestQuietSocketWakes(t *testing.T) {
	s := newServer(t, "127.0.0.1:0")
	s.Start()
	for range 20 {
		if got := dnstest.AnswerIPs(dnstest.QueryServer(t, "udp", s.Addrs()[0].String(), "web.service.consul.", mdns.TypeA)); got != "10.1.0.1" {
			t.Fatalf("got %s", got)
		}
		burst(t, s.Addrs()[0])
	}
}

// TestAddressIsNotShared checks that a second server cannot bind the address, although the UDP sockets use
// SO_REUSEPORT.
func TestAddressIsNotShared(t *testing.T) {
	s := newServer(t, "127.0.0.1:0")
	cfg := resolve.DefaultConfig()
	cfg.Addrs = []string{s.Addrs()[0].String()}
	if other, err := server.New(cfg, dnstest.LiveSource{State: dnstest.Catalog(t, dnstest.SmallWorld)}, server.Deps{Deps: dnstest.NewDeps()}); err == nil {
		_ = other.Close()
		t.Error("a second server has the address")
	}
}
