package dns_test

import (
	"net/netip"
	"runtime"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/dns"
	"muster/dns/dnstest"
)

// TestUnfragmentedNetworks: clients there get as much as they ask for, from the cache and on the slow path; others no
// more than crosses every path.
func TestUnfragmentedNetworks(t *testing.T) {
	src := liveSource{largeCatalogOf(t, 60)}
	jumbo := func(c *dns.Config) { c.UnfragmentedNetworks = []netip.Prefix{netip.MustParsePrefix("10.7.0.0/16")} }
	for _, c := range []struct {
		from   string
		size   uint16
		change func(*dns.Config)
		whole  bool
	}{
		{"127.0.0.1", 8192, nil, true},
		{"::1", 8192, nil, true},
		{"127.0.0.1", 1232, nil, false},
		{"127.0.0.1", 0, nil, false},
		{"10.7.0.1", 8192, nil, false},
		{"10.7.0.1", 8192, jumbo, true},
		{"127.0.0.1", 8192, jumbo, false}, // the key replaces its default
		{publicClient, 8192, jumbo, false},
	} {
		h, client := newHandler(t, src, c.change), netip.MustParseAddr(c.from)
		query := packQuery(t, "s60.service.consul.", mdns.TypeSRV, c.size)
		fast := make([]byte, mdns.MaxMsgSize)
		n, ok := h.NewCacheDriver(true, 1).Answer(fast, query, client)
		if !ok {
			t.Fatal("not from the cache")
		}
		for way, msg := range map[string][]byte{"cache": fast[:n], "slow path": exchange(&dnstest.Writer{From: client, OverUDP: true}, h, query)} {
			m := new(mdns.Msg)
			if err := m.Unpack(msg); err != nil {
				t.Fatal(err)
			}
			if whole := len(m.Answer) == 60 && len(m.Extra) == 2*60+1 && !m.Truncated; whole != c.whole || !whole && len(msg) > 1232 {
				t.Errorf("%+v, %s: %d answers and %d additional in %d octets, TC %t", c, way, len(m.Answer), len(m.Extra), len(msg), m.Truncated)
			}
		}
	}
}

// TestLargeHits: a large reply allocates nothing, and those to other clients are as they were.
func TestLargeHits(t *testing.T) {
	h := newHandler(t, liveSource{largeCatalogOf(t, 60)}, nil)
	cache, out := h.NewCacheDriver(true, 1), make([]byte, mdns.MaxMsgSize)
	for _, size := range []uint16{8192, 1232} {
		query := packQuery(t, "s60.service.consul.", mdns.TypeSRV, size)
		cache.Answer(out, query, localhost)
		if n := testing.AllocsPerRun(100, func() { cache.Answer(out, query, localhost) }); n > 0 {
			t.Errorf("size %d: %v allocations", size, n)
		}
	}
}

// TestLargeOverUDP asks servers on loopback, through their sockets, for more and for less than fits the buffers of a
// batch; and for more than the interface takes, which is cut to that.
func TestLargeOverUDP(t *testing.T) {
	state := largeCatalogOf(t, 1, 60, 2500)
	for _, way := range []string{"batches", "singles"} {
		for _, listen := range []string{"127.0.0.1:0", "0.0.0.0:0", "[::1]:0"} {
			if listen[0] == '[' && !hasIPv6() {
				continue
			}
			s := serverOf(t, state, listen)
			if way == "singles" {
				if err := dns.ReadSingly(s); err != nil {
					t.Fatal(err)
				}
			}
			s.Start()
			to := s.Addrs()[0]
			if to.Addr().IsUnspecified() {
				to = netip.AddrPortFrom(localhost, to.Port())
			}
			for _, withNSIDToo := range []bool{false, true} { // which the cache does not answer
				for _, c := range []struct {
					service string
					want    int
				}{{"s60", 60}, {"s1", 1}, {"s2500", 0}, {"s2500", 0}, {"s60", 60}} {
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

func serverOf(t *testing.T, state *catalog.State, listen string) *dns.Server {
	t.Helper()
	cfg := dns.DefaultConfig()
	cfg.Addrs, cfg.NSID = []string{listen}, "me"
	s, err := dns.New(cfg, liveSource{state}, dns.ServerDeps{Deps: newDeps()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}
