package dns_test

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog/state"
	"muster/catalog/zonekeys"
	"muster/dns/dnssec"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// signedView is a source with DNSSEC on.
type signedView struct {
	*state.State
	signing *resolve.Signing
}

func (s *signedView) View() resolve.View {
	return resolve.View{Snapshot: s.Snapshot(), Ready: true, Node: "n1", Signing: s.signing}
}

const signedCatalog = `
	node n1 10.0.0.1
	node Web1 10.0.0.2 lan_ipv6=2001:db8::2
	service n1 consul port=8300
	service n1 web port=80 tags=green addr=10.0.1.1
	service Web1 web port=80 addr=10.0.1.2 alpn=h2
	service n1 away port=80 addr=elsewhere.example.com
	service n1 alias port=80 addr=web.service.consul
	service n1 down port=80 status=critical
`

func newSigning(t testing.TB) *resolve.Signing {
	t.Helper()
	key, err := dnssec.NewKey(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	keys, err := dnssec.Load(zonekeys.New(key, zonekeys.DefaultHoldDown, time.Now()))
	if err != nil {
		t.Fatal(err)
	}
	return &resolve.Signing{Keys: keys}
}

func signedQuery(t testing.TB, name string, qtype uint16) []byte {
	t.Helper()
	m := new(mdns.Msg).SetQuestion(name, qtype)
	m.SetEdns0(1232, true)
	msg, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return msg
}

// validated summarizes an answer, and returns an error if a validating resolver would reject it.
func validated(m *mdns.Msg, keys *dnssec.Keys, name string, qtype uint16) (says string, err error) {
	signed := func(section []mdns.RR) error {
		for _, rr := range section {
			h := rr.Header()
			if h.Rrtype == mdns.TypeRRSIG || h.Rrtype == mdns.TypeOPT || !mdns.IsSubDomain("consul.", h.Name) && !mdns.IsSubDomain("10.in-addr.arpa.", h.Name) {
				continue
			}
			good := false
			for _, s := range section {
				sig, ok := s.(*mdns.RRSIG)
				if !ok || sig.TypeCovered != h.Rrtype || !strings.EqualFold(sig.Hdr.Name, h.Name) {
					continue
				}
				set := slices.DeleteFunc(slices.Clone(section), func(o mdns.RR) bool {
					return o.Header().Rrtype != h.Rrtype || !strings.EqualFold(o.Header().Name, h.Name)
				})
				if want := mdns.CountLabel(strings.TrimPrefix(h.Name, "*.")); int(sig.Labels) != want {
					return fmt.Errorf("%s: signed as of %d labels, which says wildcard", rr, sig.Labels)
				}
				if err := sig.Verify(keys.Records(sig.SignerName)[0].(*mdns.DNSKEY), set); err != nil {
					return errors.New(rr.String() + ": " + err.Error())
				}
				good = true
			}
			if !good {
				return errors.New(rr.String() + ": no signature")
			}
		}
		return nil
	}
	for _, section := range [][]mdns.RR{m.Answer, m.Ns, m.Extra} {
		if err := signed(section); err != nil {
			return "", err
		}
	}
	var out []string
	for _, rr := range m.Answer {
		if t := rr.Header().Rrtype; t != mdns.TypeRRSIG {
			out = append(out, mdns.TypeToString[t])
		}
		if alias, ok := rr.(*mdns.CNAME); ok {
			name = alias.Target
		}
	}
	proofs := 0
	for _, rr := range m.Ns {
		if n, ok := rr.(*mdns.NSEC); ok {
			proofs++
			if m.Rcode == mdns.RcodeSuccess && (!strings.EqualFold(n.Hdr.Name, name) || slices.Contains(n.TypeBitMap, qtype)) {
				return "", errors.New(n.String() + ": no proof for " + name)
			}
		}
	}
	if len(m.Ns) > 0 && proofs == 0 {
		return "", errors.New("no proof")
	}
	return strings.Join(append(out, mdns.RcodeToString[m.Rcode]), " "), nil
}

var signedAnswers = []struct {
	name  string
	qtype uint16
	want  string // the answer's record types and the rcode
}{
	{"web.service.consul.", mdns.TypeA, "A A NOERROR"},
	{"WEB.Service.consul.", mdns.TypeA, "A A NOERROR"},
	{"web.service.consul.", mdns.TypeSRV, "SRV SRV NOERROR"},
	{"web.service.consul.", mdns.TypeHTTPS, "HTTPS NOERROR"},
	{"web.service.consul.", mdns.TypeAAAA, "NOERROR"},
	{"web.service.consul.", mdns.TypeNSEC, "NSEC NOERROR"},
	{"green.web.service.consul.", mdns.TypeA, "A NOERROR"},
	{"web1.node.consul.", mdns.TypeAAAA, "AAAA NOERROR"},
	{"mail.consul.", mdns.TypeANY, "MX NOERROR"},
	{"0a000001.addr.dc1.consul.", mdns.TypeA, "A NOERROR"},
	{"alias.service.consul.", mdns.TypeA, "CNAME A A NOERROR"},
	{"alias.service.consul.", mdns.TypeAAAA, "CNAME NOERROR"},
	{"away.service.consul.", mdns.TypeA, "CNAME NOERROR"},
	{"mail.consul.", mdns.TypeMX, "MX NOERROR"},
	{"mail.consul.", mdns.TypeA, "NOERROR"},
	{"broken.consul.", mdns.TypeA, "CNAME NXDOMAIN"},
	{"consul.", mdns.TypeSOA, "SOA NOERROR"},
	{"consul.", mdns.TypeNS, "NS NOERROR"},
	{"consul.", mdns.TypeDNSKEY, "DNSKEY NOERROR"},
	{"consul.", mdns.TypeDS, "NOERROR"},
	{"service.consul.", mdns.TypeA, "NOERROR"},
	{"none.service.consul.", mdns.TypeA, "NXDOMAIN"},
	{"a.b.c.none.service.consul.", mdns.TypeA, "NXDOMAIN"},
	{"down.service.consul.", mdns.TypeA, "NXDOMAIN"},
	{"*.service.consul.", mdns.TypeA, "NXDOMAIN"},
	{"*web.service.consul.", mdns.TypeA, "NXDOMAIN"},
	{"+.service.consul.", mdns.TypeA, "NXDOMAIN"},
	{"below.broken.consul.", mdns.TypeA, "NXDOMAIN"},
	{"none.", mdns.TypeA, "REFUSED"},
	{"1.0.0.10.in-addr.arpa.", mdns.TypePTR, "PTR NOERROR"},
	{"9.0.0.10.in-addr.arpa.", mdns.TypePTR, "NXDOMAIN"},
	{"10.in-addr.arpa.", mdns.TypeDNSKEY, "DNSKEY NOERROR"},
}

func signedConfig(c *resolve.Config) {
	c.Records = []string{"mail MX 10 web.service.consul.", "broken CNAME none.service.consul."}
	c.ReverseNetworks = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
}

func TestSignedAnswers(t *testing.T) {
	view := &signedView{dnstest.Catalog(t, signedCatalog), newSigning(t)}
	h := dnstest.NewHandler(t, view, signedConfig)
	for _, udp := range []bool{true, false} {
		cache := h.NewCacheDriver(udp, 1)
		for _, c := range signedAnswers {
			query := signedQuery(t, c.name, c.qtype)
			for _, way := range []string{"slow path", "cache"} {
				var msg []byte
				if way == "slow path" {
					msg = dnstest.Exchange(h, query, udp)
				} else {
					out := make([]byte, mdns.MaxMsgSize)
					n, ok := cache.Answer(out, query, dnstest.Localhost)
					if !ok && c.qtype == mdns.TypeSOA {
						continue // the signature covers the serial, so it is not cached
					}
					if !ok {
						t.Errorf("%s %s: not from the cache", c.name, mdns.TypeToString[c.qtype])
						continue
					}
					msg = out[:n]
				}
				m := new(mdns.Msg)
				if err := m.Unpack(msg); err != nil {
					t.Fatal(err)
				}
				got, err := validated(m, view.signing.Keys, c.name, c.qtype)
				if err != nil || got != c.want || m.Question[0].Name != c.name {
					t.Errorf("%s %s, %s, udp %v: %s, %v; want %s\n%v", c.name, mdns.TypeToString[c.qtype], way, udp, got, err, c.want, m)
				}
			}
		}
	}
}
