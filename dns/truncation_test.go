package dns_test

import (
	"testing"

	mdns "github.com/miekg/dns"

	"muster/dns/dnstest"
)

// Each row changes one thing about HAProxy's query. The rows share a cache, so that one cached response serves all.
func TestHAProxyGetsAddressesWithoutTC(t *testing.T) {
	h := dnstest.NewHandler(t, dnstest.LiveSource{State: dnstest.LargeCatalogOf(t, 60, 600)}, nil)
	cache := h.NewCacheDriver(true, 1)
	option := func(o mdns.EDNS0) func(*mdns.Msg) {
		return func(m *mdns.Msg) { m.IsEdns0().Option = []mdns.EDNS0{o} }
	}

	for _, c := range []struct {
		name   string
		qtype  string
		change func(*mdns.Msg)
		wantTC bool
	}{
		{"HAProxy asks for IPv4", "A", func(*mdns.Msg) {}, false},
		{"HAProxy asks for IPv6", "AAAA", func(*mdns.Msg) {}, false},
		{"HAProxy asks for SRV, and uses a reply with TC", "SRV", func(*mdns.Msg) {}, true},
		{"no EDNS", "A", func(m *mdns.Msg) { m.Extra = nil }, true},
		{"a smaller size", "A", func(m *mdns.Msg) { m.IsEdns0().SetUDPSize(511) }, true},
		{"a larger size", "A", func(m *mdns.Msg) { m.IsEdns0().SetUDPSize(513) }, true},
		{"no RD", "A", func(m *mdns.Msg) { m.RecursionDesired = false }, true},
		{"DO", "A", func(m *mdns.Msg) { m.IsEdns0().SetDo() }, true},
		{"a cookie", "A", option(&mdns.EDNS0_COOKIE{Code: mdns.EDNS0COOKIE, Cookie: "0102030405060708"}), true},
		{"an unknown option", "A", option(&mdns.EDNS0_LOCAL{Code: 65001}), true},
		{"HAProxy asks again", "A", func(*mdns.Msg) {}, false},
	} {
		for _, service := range []string{"s60", "s600"} { // all workers share the response of the larger one
			query := dnstest.PackQueryWith(t, service+".service.consul. "+c.qtype, func(m *mdns.Msg) {
				m.RecursionDesired = true
				m.SetEdns0(512, false)
				c.change(m)
			})

			replies := map[string][]byte{"slow path": exchange(&dnstest.Writer{From: dnstest.Localhost, OverUDP: true}, h, query)}
			cached := make([]byte, mdns.MaxMsgSize)
			if n, ok := cache.Answer(cached, query, dnstest.Localhost); ok {
				replies["cache"] = cached[:n]
			} else {
				t.Errorf("%s, %s: the cache does not answer", c.name, service)
			}

			for path, msg := range replies {
				reply := new(mdns.Msg)
				if err := reply.Unpack(msg); err != nil {
					t.Fatal(err)
				}
				if reply.Truncated != c.wantTC || len(reply.Answer) == 0 {
					t.Errorf("%s, %s, %s: TC is %t with %d records", c.name, service, path, reply.Truncated, len(reply.Answer))
				}
			}
		}
	}
}
