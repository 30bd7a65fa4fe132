package dns_test

import (
	"testing"

	mdns "github.com/miekg/dns"

	"muster/dns"
	"muster/dns/dnstest"
)

// TestSimpleQuery checks which queries the fast path accepts.
func TestSimpleQuery(t *testing.T) {
	pack := func(ask string, change func(*mdns.Msg)) []byte { return dnstest.PackQueryWith(t, ask, change) }
	base := pack("web.service.consul. A", nil)
	with := func(at int, b byte) []byte { c := append([]byte(nil), base...); c[at] = b; return c }
	for name, c := range map[string]struct {
		wire []byte
		want bool
	}{
		"plain":           {base, true},
		"root":            {pack(". NS", nil), true},
		"edns":            {pack("web.service.consul. A", func(m *mdns.Msg) { m.SetEdns0(4096, true) }), true},
		"odd header bits": {with(3, 0x70), true},
		"response":        {with(2, 0x80), false},
		"opcode":          {with(2, 0x08), false},
		"code":            {with(3, 0x01), false},
		"no question":     {with(5, 0), false},
		"an answer":       {with(7, 1), false},
		"authority":       {with(9, 1), false},
		"record missing":  {with(11, 1), false},
		"two records":     {with(11, 2), false},
		"class":           {pack("version.bind. TXT CH", nil), false},
		"label too long":  {with(12, 64), false},
		"compressed":      {with(12, 0xc0), false},
		"label past end":  {with(12, 60), false},
		"cut":             {base[:len(base)-1], false},
		"header alone":    {base[:12], false},
		"behind the end":  {append(with(0, 1), 0), false},
		"nsid":            {pack("web.service.consul. A", dnstest.WithNSID), false},
		"edns version":    {pack("web.service.consul. A", func(m *mdns.Msg) { m.SetEdns0(4096, true).IsEdns0().SetVersion(1) }), false},
		"owner of OPT":    {pack("web.service.consul. A", func(m *mdns.Msg) { m.SetEdns0(4096, true).Extra[0].Header().Name = "x." }), false},
		"other additional": {pack("web.service.consul. A", func(m *mdns.Msg) {
			m.Extra = []mdns.RR{&mdns.A{Hdr: mdns.RR_Header{Name: ".", Rrtype: mdns.TypeA, Class: mdns.ClassINET}}}
		}), false},
	} {
		if got := dns.IsSimpleQuery(c.wire); got != c.want {
			t.Errorf("%s: plain is %t", name, got)
		}
	}
}

// FuzzSimpleQuery checks that the slow path accepts every simple query, and gives the same reply as the cache.
func FuzzSimpleQuery(f *testing.F) {
	state := dnstest.Catalog(f, "node n1 10.0.0.1\nservice n1 web addr=10.1.0.1 port=80\n")
	h := dnstest.NewHandler(f, dnstest.LiveSource{state}, nil)
	cache := h.NewCacheDriver(true, 1)
	for _, ask := range []string{"web.service.consul. A", "WEB.service.consul. SRV", "consul. SOA", "none.node.consul. A"} {
		f.Add(dnstest.PackQueryWith(f, ask, nil))
		f.Add(dnstest.PackQueryWith(f, ask, func(m *mdns.Msg) { m.SetEdns0(600, true) }))
		f.Add(dnstest.PackQueryWith(f, ask, dnstest.WithNSID))
	}
	f.Fuzz(func(t *testing.T, query []byte) {
		if len(query) > 1232 || dns.IsSimpleQuery(query) && !dns.ReadQuery(query) {
			if len(query) <= 1232 {
				t.Fatalf("%x is plain, but the slow path cannot read it", query)
			}
			return
		}
		out := make([]byte, 1232)
		n, ok := cache.Answer(out, query, dnstest.Localhost)
		if !ok {
			return
		}
		if want := dnstest.Exchange(h, query, true); !equalFold(out[:n], want) {
			t.Fatalf("to %x cache says\n%x\nslow path\n%x", query, out[:n], want)
		}
	})
}

// equalFold compares messages without regard to ASCII case.
func equalFold(a, b []byte) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		x, y := a[i], b[i]
		if 'A' <= x && x <= 'Z' {
			x |= 0x20
		}
		if 'A' <= y && y <= 'Z' {
			y |= 0x20
		}
		if x != y {
			return false
		}
	}
	return true
}
