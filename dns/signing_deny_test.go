package dns_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// Resolvers synthesize answers from cached NSEC records, so those must not cover a dangling CNAME.
func TestDenialsSpareAliases(t *testing.T) {
	h := dnstest.NewHandler(t, &signedView{dnstest.Catalog(t, signedCatalog), newSigning(t)}, signedConfig)
	m := new(mdns.Msg)
	if err := m.Unpack(dnstest.Exchange(h, signedQuery(t, "a.below.broken.consul.", mdns.TypeA), false)); err != nil {
		t.Fatal(err)
	}
	proofs := 0
	for _, rr := range m.Ns {
		if n, ok := rr.(*mdns.NSEC); ok {
			if proofs++; !mdns.IsSubDomain("broken.consul.", n.Hdr.Name) {
				t.Errorf("%v: broken.consul. exists", n)
			}
		}
	}
	if proofs != 2 {
		t.Errorf("%d denials, want 2: %v", proofs, m)
	}
}

// RRsets that two invented names share count as known. All others must count as synthetic, or such queries could use up
// the budget for services.
func TestSyntheticSets(t *testing.T) {
	state := dnstest.Catalog(t, signedCatalog)
	if _, err := state.Apply(state.Applied()+1, &command.SetPreparedQuery{Query: catalog.PreparedQuery{
		ID: "11111111-2222-3333-4444-555555555555", Name: "any-", Template: &catalog.QueryTemplate{}, Service: catalog.ServiceQuery{Service: "web"},
	}}); err != nil {
		t.Fatal(err)
	}
	h := dnstest.NewHandler(t, &signedView{state, newSigning(t)}, func(c *resolve.Config) {
		signedConfig(c)
		c.ReverseNetworks = append(c.ReverseNetworks, netip.MustParsePrefix("2001:db8::/32"))
	})
	for _, names := range [][2]string{
		{"a.service.consul.", "b.service.consul."},
		{"0a000001.addr.consul.", "0a000002.addr.consul."},
		{"a.0a000001.addr.consul.", "a.0a000002.addr.consul."},
		{"any-a.query.consul.", "any-b.query.consul."},
		{"x.1.2.3.10.in-addr.arpa.", "x.1.2.4.10.in-addr.arpa."},
		{"x.1.8.b.d.0.1.0.0.2.ip6.arpa.", "x.2.8.b.d.0.1.0.0.2.ip6.arpa."},
	} {
		synthetic, first := dns.SignedSets(h, names[0], mdns.TypeA)
		_, second := dns.SignedSets(h, names[1], mdns.TypeA)
		if len(synthetic) == 0 || !slices.Equal(first, second) {
			t.Errorf("%s and %s: %q and %q are signed as if they were of the catalog", names[0], names[1], first, second)
		}
	}
}

func TestSignaturesAfterClockIsSetBack(t *testing.T) {
	h := dnstest.NewHandler(t, &signedView{dnstest.Catalog(t, signedCatalog), newSigning(t)}, signedConfig)
	query, out, c := signedQuery(t, "web.service.consul.", mdns.TypeA), make([]byte, mdns.MaxMsgSize), h.NewCacheDriver(true, 1)
	dnstest.Exchange(h, query, true)
	kept := func() int {
		t.Helper()
		if _, ok := c.Answer(out, query, dnstest.Localhost); !ok {
			t.Fatal("not from the cache")
		}
		n, _ := c.Stored()
		return n
	}
	other := signedQuery(t, "web1.node.consul.", mdns.TypeA)
	dnstest.Exchange(h, other, true)
	if _, ok := c.Answer(out, other, dnstest.Localhost); !ok || kept() != 2 {
		t.Fatal("answers are not kept")
	}
	c.SetAhead(24 * time.Hour)
	if got := kept(); got != 1 {
		t.Errorf("%d answers are kept after the clock was set back, want the new one alone", got)
	}
}
