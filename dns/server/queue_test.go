package server_test

import (
	"context"
	"fmt"
	"net"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog/pkg/owndelay/delaytest"
	"muster/contrib/testkit/testwait"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
	"muster/metrics"
)

// farAway stands for other hosts, each of which fails after a second.
type farAway struct{ dns.Servers }

func (farAway) fail() error {
	time.Sleep(time.Second) // virtual time
	return net.ErrClosed
}

func (f farAway) Query(context.Context, []byte) ([]byte, error)          { return nil, f.fail() }
func (f farAway) dial(context.Context, string, string) (net.Conn, error) { return nil, f.fail() }
func (f farAway) update(context.Context, netip.Addr, bool, []byte) ([]byte, error) {
	return nil, f.fail()
}

// TestQueue sends misses at the same time to a server with one turn and five slots.
func TestQueue(t *testing.T) {
	const ours, outside, update, signedSOA = "web.service.consul. A", "example.org. A", "consul. ANY", "consul. SOA"
	type row struct{ ask, want string }
	for name, c := range map[string]struct {
		think time.Duration // to resolve a name
		rows  []row
		shed  int // for each reason
	}{
		"more than it can resolve": {200 * time.Millisecond, []row{
			{ours, "NOERROR after 200ms"},
			{ours, "NOERROR after 400ms"},
			{ours, "NOERROR after 600ms"},
			{ours, "SERVFAIL after 500ms"},
			{update, "SERVFAIL after 500ms"},
			{ours, "SERVFAIL after 0s"},
			{outside, "SERVFAIL after 0s"},
		}, 2},
		"waiting for other hosts takes no turn": {0, []row{
			{outside, "SERVFAIL after 1s"},
			{update, "SERVFAIL after 1s"},
			{signedSOA, "NOERROR after 1s"},
			{ours, "NOERROR after 0s"},
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			src := &slow{Source: dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), time: c.think}
			synctest.Test(t, func(t *testing.T) {
				cfg, reg, far := resolve.DefaultConfig(), metrics.New(metrics.Build{}), farAway{}
				cfg.Addrs, cfg.Recursors = nil, []string{"192.0.2.1:53"}
				cfg.Limits.InFlight, cfg.Limits.Forwards, cfg.Limits.Resolving = 5, 2, 1
				deps := dns.Deps{Metrics: reg.DNS, Dial: far.dial, Updates: far.update, Servers: far}
				s, err := server.New(cfg, src, server.Deps{Deps: deps})
				if err != nil {
					t.Fatal(err)
				}
				defer s.Close()
				var clients sync.WaitGroup
				for i, r := range c.rows {
					query := dnstest.PackQueryWith(t, r.ask, func(m *mdns.Msg) {
						dnstest.ForSlowPath(m)
						m.RecursionDesired = true
						switch r.ask {
						case update:
							m.Opcode = mdns.OpcodeUpdate
						case signedSOA:
							m.SetTsig("key.", mdns.HmacSHA256, 300, 1)
						}
					})
					clients.Go(func() {
						began := time.Now()
						rcode := rcodeOver(connect(t, s, "127.0.0.1"), query)
						if got := fmt.Sprint(rcode, " after ", time.Since(began)); got != r.want {
							t.Errorf("query %d: %s, want %s", i, got, r.want)
						}
					})
					synctest.Wait()
				}
				clients.Wait()
				reg.ExportUnused()
				page := httptest.NewRecorder()
				reg.Handler(metrics.Health{}).ServeHTTP(page, httptest.NewRequest("GET", "/", nil))
				for _, reason := range []string{"full", "late"} {
					want := fmt.Sprintf("muster_dns_shed_total{reason=%q} %d\n", reason, c.shed)
					if !strings.Contains(page.Body.String(), want) {
						t.Errorf("the metrics lack %s", want)
					}
				}
			})
		})
	}
}

// rcodeOver sends a query, and returns the code of its reply or the error.
func rcodeOver(conn net.Conn, query []byte) string {
	c := mdns.Conn{Conn: conn}
	_ = c.SetDeadline(time.Now().Add(testwait.Timeout))
	if _, err := c.Write(query); err != nil {
		return err.Error()
	}
	reply, err := c.ReadMsg()
	if err != nil {
		return err.Error()
	}
	return mdns.RcodeToString[reply.Rcode]
}

// TestFullQueue checks that cached names are answered while all misses are shed. HTTPS takes the same way as QUIC.
func TestFullQueue(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
	s.FillQueue()
	udp, err := net.Dial("udp", s.Addrs()[0].String())
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	tcp, quic := dial(t, s), dialQUIC(t, s, cfg)
	for transport, ask := range map[string]func([]byte) string{
		"udp": func(query []byte) string { return rcodeOver(udp, query) },
		"tcp": func(query []byte) string { return rcodeOver(tcp, query) },
		"quic": func(query []byte) string {
			reply, err := roundTrip(t, quic, framed(query))
			if err != nil {
				return err.Error()
			}
			return mdns.RcodeToString[int(reply[2+3]&0xf)] // after the length
		},
	} {
		miss := ask(padded(t, 0, "n1.node.consul.", mdns.TypeA, false, dnstest.ForSlowPath))
		hit := ask(padded(t, 0, "n1.node.consul.", mdns.TypeA, false))
		if miss != "SERVFAIL" || hit != "NOERROR" {
			t.Errorf("%s: a miss gets %s, a cached name %s", transport, miss, hit)
		}
	}
}

// A full lane sheds only its own kind of query, also behind a cached one in the same TCP segment.
func TestFullLane(t *testing.T) {
	const browsing, outside = "_services._dns-sd._udp.consul. PTR", "1.2.0.192.in-addr.arpa. PTR"
	for _, c := range []struct {
		full dns.Lane
		want map[string]string
	}{
		{dns.OwnLane, map[string]string{browsing: "NOERROR", outside: "NOERROR"}},
		{dns.PerReplyLane, map[string]string{browsing: "SERVFAIL", outside: "NOERROR"}},
		{dns.OutsideLane, map[string]string{browsing: "NOERROR", outside: "SERVFAIL"}},
	} {
		hosts := filepath.Join(t.TempDir(), "hosts")
		if err := os.WriteFile(hosts, []byte("192.0.2.1 printer\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		s, _ := dnstest.StartServer(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) {
			c.HostsFile = hosts
		})
		s.FillLane(c.full)
		udp, err := net.Dial("udp", s.Addrs()[0].String())
		if err != nil {
			t.Fatal(err)
		}
		defer udp.Close()

		for ask, want := range c.want {
			query := dnstest.PackQueryWith(t, ask, func(m *mdns.Msg) { m.RecursionDesired = true })
			if got := rcodeOver(udp, query); got != want {
				t.Errorf("lane %d is full: %s over UDP gets %s, want %s", c.full, ask, got, want)
			}

			tcp := &mdns.Conn{Conn: dial(t, s)}
			cached := dnstest.PackQuery(t, "n1.node.consul.", mdns.TypeA, 0)
			if _, err := tcp.Conn.Write(append(framed(cached), framed(query)...)); err != nil {
				t.Fatal(err)
			}
			for _, want := range []string{"NOERROR", want} {
				reply, err := tcp.ReadMsg()
				if err != nil || mdns.RcodeToString[reply.Rcode] != want {
					t.Errorf("lane %d is full: %s over TCP: %v, want %s:\n%s", c.full, ask, err, want, reply)
				}
			}
		}
	}
}

// The first query holds the only turn for a while, and the others wait.
func TestOnlyALongQueueIsOverload(t *testing.T) {
	for _, c := range []struct {
		name        string
		waiting     int
		held, stall time.Duration
		wantShed    int32
	}{
		{"a short queue waits", 60, 700 * time.Millisecond, 0, 0},
		{"but not for ever", 60, 6 * time.Second, 0, 60},
		{"a long one is cut short", 150, 700 * time.Millisecond, 0, 23},
		{"unless the agent has stalled", 150, 6 * time.Second, 6 * time.Second, 0},
	} {
		src := &slow{Source: dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), time: c.held}
		synctest.Test(t, func(t *testing.T) {
			cfg := resolve.DefaultConfig()
			cfg.Addrs = nil
			cfg.Limits.Resolving = 1

			agent := delaytest.Start(t)
			s, err := server.New(cfg, src, server.Deps{Deps: dnstest.NewDeps(), OwnDelay: agent.Meter})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()

			var shed atomic.Int32
			var clients sync.WaitGroup
			query := dnstest.PackQueryWith(t, "web.service.consul. A", dnstest.ForSlowPath)
			for range 1 + c.waiting {
				clients.Go(func() {
					if rcodeOver(connect(t, s, "127.0.0.1"), query) != "NOERROR" {
						shed.Add(1)
					}
				})
				synctest.Wait()
				src.set(0)
			}

			agent.Stall(c.stall)
			clients.Wait()
			if shed.Load() != c.wantShed {
				t.Errorf("%s: %d queries fail, want %d", c.name, shed.Load(), c.wantShed)
			}
		})
	}
}
