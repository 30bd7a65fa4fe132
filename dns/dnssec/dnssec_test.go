package dnssec

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/zonekeys"
)

// compare orders names as RFC 4034 section 6.1 does.
func compare(t *testing.T, a, b string) int {
	t.Helper()
	labels := func(name string) (out [][]byte) {
		wire, err := wireOf(name)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for at := 0; wire[at] != 0; at += 1 + int(wire[at]) {
			out = append(out, wire[at+1:at+1+int(wire[at])])
		}
		slices.Reverse(out)
		return out
	}
	return slices.CompareFunc(labels(a), labels(b), bytes.Compare)
}

func TestDenyName(t *testing.T) {
	full := strings.Repeat("x", 63)
	last := strings.Repeat(`\255`, 63)
	for _, c := range []struct {
		name, encloser, zone string
		neighbours           []string // names that may exist
		owner, next          string   // of the first record; optional
	}{
		{"web.service.consul.", "service.consul.", "consul.", []string{"service.consul.", "wea.service.consul.", "weaz.service.consul.", "web2.service.consul.", "web-1.service.consul.", "a.wea.service.consul."},
			`wea\255.service.consul.`, `web\000.service.consul.`},
		{"service.consul.", "consul.", "consul.", []string{"node.consul.", "service2.consul.", "web.node.consul."}, "", ""},
		{"a.consul.", "consul.", "consul.", []string{"consul.", "_dns-sd._udp.consul.", "b.consul."}, "", ""},
		{"*.service.consul.", "service.consul.", "consul.", []string{"service.consul.", "web.service.consul.", "-.service.consul."}, "", ""},
		{`\000.service.consul.`, "service.consul.", "consul.", []string{"web.service.consul.", "query.consul."}, "service.consul.", `\000\000.service.consul.`},
		{`a\000.consul.`, "consul.", "consul.", []string{"a.consul.", "b.a.consul.", "b.consul."}, "", ""},
		{`[.consul.`, "consul.", "consul.", []string{"@.consul.", "z.consul."}, `\@\255.consul.`, ""},
		{full + ".consul.", "consul.", "consul.", []string{full[1:] + ".consul.", full[1:] + "y.consul.", full[1:] + "w.consul.", "a." + full[1:] + "w.consul."}, "", ""},
		{last + ".consul.", "consul.", "consul.", []string{"a.consul.", "z.consul."}, "", "consul."},
		{full + "." + full + "." + full + "." + full[:53] + ".consul.", full + "." + full + "." + full[:53] + ".consul.", "consul.", []string{"a.consul."}, "", ""},
		{"9.1.0.10.in-addr.arpa.", "1.0.10.in-addr.arpa.", "10.in-addr.arpa.", []string{"8.1.0.10.in-addr.arpa.", "90.1.0.10.in-addr.arpa.", "10.1.0.10.in-addr.arpa."}, "", ""},
	} {
		records, err := DenyName(c.name, c.encloser, c.zone, 7)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		covered := func(name string) bool {
			return slices.ContainsFunc(records, func(rr dns.RR) bool {
				n := rr.(*dns.NSEC)
				return compare(t, n.Hdr.Name, name) < 0 && (compare(t, name, n.NextDomain) < 0 || n.NextDomain == c.zone)
			})
		}
		denied := []string{c.name, "*." + c.encloser}
		if _, err := wireOf("a." + c.name); err == nil && len(c.name) < 200 {
			denied = append(denied, "a."+c.name)
		}
		for _, name := range denied {
			if !covered(name) {
				t.Errorf("%s: %v do not deny %s", c.name, records, name)
			}
		}
		for _, name := range c.neighbours {
			if covered(name) {
				t.Errorf("%s: %v deny %s", c.name, records, name)
			}
		}
		first := records[0].(*dns.NSEC)
		if c.owner != "" && first.Hdr.Name != c.owner || c.next != "" && first.NextDomain != c.next {
			t.Errorf("%s: %v, want it from %s to %s", c.name, first, c.owner, c.next)
		}
		if dns.IsSubDomain(c.name, first.NextDomain) && first.NextDomain != c.zone {
			t.Errorf("%s: the next name %s lies below it, so it would exist", c.name, first.NextDomain)
		}
	}
}

// A resolver that has cached the record treats every unlisted type as missing.
func TestDenyType(t *testing.T) {
	for _, c := range []struct {
		name  string
		qtype uint16
		apex  bool
		lists []uint16
		lacks []uint16
	}{
		{"web.service.consul.", dns.TypeAAAA, false,
			[]uint16{dns.TypeA, dns.TypeMX, dns.TypeTXT, dns.TypeSRV, dns.TypeNAPTR, dns.TypeSSHFP, dns.TypeRRSIG, dns.TypeNSEC, dns.TypeTLSA, dns.TypeHTTPS, dns.TypeURI, dns.TypeCAA},
			[]uint16{dns.TypeAAAA, dns.TypeCNAME, dns.TypeDNAME, dns.TypeNS, dns.TypeSOA, dns.TypeDNSKEY, dns.TypeDS, dns.TypeANY}},
		{"consul.", dns.TypeA, true, []uint16{dns.TypeAAAA, dns.TypeNS, dns.TypeSOA, dns.TypeDNSKEY, dns.TypeNSEC}, []uint16{dns.TypeA, dns.TypeCNAME, dns.TypeDS}},
	} {
		rr, err := DenyType(c.name, c.qtype, c.apex, 5)
		if err != nil {
			t.Fatal(err)
		}
		n := rr.(*dns.NSEC)
		if n.Hdr.Name != c.name || n.NextDomain != `\000.`+c.name || n.Hdr.Ttl != 5 || !slices.IsSorted(n.TypeBitMap) {
			t.Errorf("%v", n)
		}
		for _, listed := range c.lists {
			if !slices.Contains(n.TypeBitMap, listed) {
				t.Errorf("%s: %s is denied", c.name, dns.TypeToString[listed])
			}
		}
		for _, lacking := range c.lacks {
			if slices.Contains(n.TypeBitMap, lacking) {
				t.Errorf("%s: %s is listed", c.name, dns.TypeToString[lacking])
			}
		}
	}
}

func TestSignatures(t *testing.T) {
	now := time.Now()
	first, err := NewKey(now)
	if err != nil {
		t.Fatal(err)
	}
	second, err := NewKey(now)
	if err != nil {
		t.Fatal(err)
	}
	set, err := zonekeys.New(first, zonekeys.DefaultHoldDown, now).Roll(second, false, now)
	if err != nil {
		t.Fatal(err)
	}
	set.Keys[0].State = zonekeys.Revoked
	set.Keys[1].State = zonekeys.Active
	keys, err := Load(set)
	if err != nil {
		t.Fatal(err)
	}
	for i, rr := range keys.Records("consul.") {
		if got, want := set.Keys[i].Tag(), rr.(*dns.DNSKEY).KeyTag(); got != want {
			t.Errorf("key %d has the tag %d, want %d", i, got, want)
		}
	}
	a, err := dns.NewRR("web.service.consul. 10 IN A 10.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what string
		set  []dns.RR
		sigs int
	}{{"an address", []dns.RR{a}, 1}, {"the keys", keys.Records("consul."), 2}} {
		sigs, err := keys.Sign(c.set, "consul.", now)
		if err != nil || len(sigs) != c.sigs {
			t.Fatalf("%s: %d signatures, %v; want %d", c.what, len(sigs), err, c.sigs)
		}
		for i, sig := range sigs {
			sig := sig.(*dns.RRSIG)
			if err := sig.Verify(keys.Records("consul.")[i+2-c.sigs].(*dns.DNSKEY), c.set); err != nil {
				t.Errorf("%s: %v", c.what, err)
			}
			if !sig.ValidityPeriod(now) || sig.ValidityPeriod(now.Add(Validity+time.Minute)) {
				t.Errorf("%s: valid from %d to %d", c.what, sig.Inception, sig.Expiration)
			}
		}
	}
	public, err := Load(set.Redact())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := public.Sign([]dns.RR{a}, "consul.", now); err == nil {
		t.Error("a signature without a private key")
	}
	if got, want := public.Anchors("consul."), keys.Anchors("consul."); len(got) != 1 || !slices.Equal(got, want) {
		t.Errorf("anchors without private keys: %v, want %v", got, want)
	}
}

func BenchmarkSign(b *testing.B) {
	key, err := NewKey(time.Now())
	if err != nil {
		b.Fatal(err)
	}
	keys, err := Load(zonekeys.New(key, zonekeys.DefaultHoldDown, time.Now()))
	if err != nil {
		b.Fatal(err)
	}
	a, err := dns.NewRR("web.service.consul. 10 IN A 10.0.0.1")
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if _, err := keys.Sign([]dns.RR{a}, "consul.", time.Now()); err != nil {
			b.Fatal(err)
		}
	}
}
