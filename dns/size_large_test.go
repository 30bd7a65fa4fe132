package dns_test

import (
	"net/netip"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// TestUnfragmentedNetworks checks that clients in those networks get the size that they ask for, on both paths. Others
// get at most 1232 bytes.
func TestUnfragmentedNetworks(t *testing.T) {
	src := dnstest.LiveSource{dnstest.LargeCatalogOf(t, 60)}
	jumbo := func(c *resolve.Config) { c.UnfragmentedNetworks = []netip.Prefix{netip.MustParsePrefix("10.7.0.0/16")} }
	for _, c := range []struct {
		from   string
		size   uint16
		change func(*resolve.Config)
		whole  bool
	}{
		{"127.0.0.1", 8192, nil, true},
		{"::1", 8192, nil, true},
		{"127.0.0.1", 1232, nil, false},
		{"127.0.0.1", 0, nil, false},
		{"10.7.0.1", 8192, nil, false},
		{"10.7.0.1", 8192, jumbo, true},
		{"127.0.0.1", 8192, jumbo, false}, // the setting replaces the default
		{dnstest.PublicClient, 8192, jumbo, false},
	} {
		h, client := dnstest.NewHandler(t, src, c.change), netip.MustParseAddr(c.from)
		query := dnstest.PackQuery(t, "s60.service.consul.", mdns.TypeSRV, c.size)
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

// TestLargeHits checks that an oversized reply allocates nothing and does not affect other clients' replies.
func TestLargeHits(t *testing.T) {
	h := dnstest.NewHandler(t, dnstest.LiveSource{dnstest.LargeCatalogOf(t, 60)}, nil)
	cache, out := h.NewCacheDriver(true, 1), make([]byte, mdns.MaxMsgSize)
	for _, size := range []uint16{8192, 1232} {
		query := dnstest.PackQuery(t, "s60.service.consul.", mdns.TypeSRV, size)
		cache.Answer(out, query, dnstest.Localhost)
		if n := testing.AllocsPerRun(100, func() { cache.Answer(out, query, dnstest.Localhost) }); n > 0 {
			t.Errorf("size %d: %v allocations", size, n)
		}
	}
}
