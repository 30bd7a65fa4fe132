package update

import (
	"encoding/hex"
	"testing"

	"github.com/miekg/dns"

	"muster/catalog/dynamic"
)

// named-checkzone of BIND 9.18 rejects each of these.
func TestMalformedData(t *testing.T) {
	for _, tt := range []struct {
		rrtype uint16
		data   string
	}{
		{dns.TypeMX, "0001"}, {dns.TypeSRV, "000100020003"}, {dns.TypeRP, "00"}, {dns.TypeHINFO, "0161"}, {dns.TypeTLSA, "030101"},
		{dns.TypeSSHFP, "030203"}, {dns.TypeDS, "0200000101"}, {dns.TypeCDS, "0404610101"}, {dns.TypeCAA, "0000"}, {dns.TypeCAA, "00012061"},
		{dns.TypeLOC, "00"}, {dns.TypeLOC, "00000000000000000000000000000000"}, {dns.TypeNAPTR, "00010001000001610100"}, {dns.TypeURI, "0001"},
		{dns.TypeHTTPS, "0001"}, {dns.TypeHTTPS, "00010000010000"}, {dns.TypeSVCB, "00010000020000"}, {dns.TypeSVCB, "000100000000020003"},
		{dns.TypeKEY, "ce03312601"}, {dns.TypeMD, "00"}, {11, "68"},
	} {
		data, err := hex.DecodeString(tt.data)
		if err != nil {
			t.Fatal(err)
		}
		if rr, err := RR(&dynamic.Record{ID: dynamic.ID{Type: tt.rrtype, Data: data}}, "a."); err == nil {
			t.Errorf("%s %s is accepted as %v", dns.Type(tt.rrtype), tt.data, rr)
		}
	}
}

func TestWellFormedData(t *testing.T) {
	const sha1 = "2bb183af5f22588179a53b0a98631fad1a292118"
	rows := fixture(t).Snapshot()
	for _, text := range []string{
		"MX 0 .", "MX 10 mail.consul.", "SRV 0 0 0 .", `TXT ""`, `HINFO "a" ""`, "SSHFP 1 1 " + sha1, "DS 1 13 1 " + sha1, "TLSA 3 1 1 " + sha1,
		`CAA 0 issue ""`, `CAA 128 iodef "mailto:a@example.com"`, "LOC 52 22 23.000 N 4 53 32.000 E -2.00m 0.00m 10000m 10m", `URI 1 1 "https://example.com/"`,
		`NAPTR 1 1 "s" "SIP+D2U" "" _sip._udp.example.com.`, `NAPTR 1 1 "u" "E2U+sip" "!^\\+44(.*)$!sip:\\1@example.com!i" .`,
		"HTTPS 0 example.com.", "HTTPS 1 . mandatory=alpn,port alpn=h2 no-default-alpn port=443", "SVCB 1 a.example. alpn=h2 dohpath=/q{?dns}",
		"KEY 512 3 13 AAAA", "DHCID AAIBY2/AuCccgoJbsaxcQc9TUapptP69lOjxfNuVAA2kjEA=", "RP a.example. .", `TYPE65280 \# 1 01`,
	} {
		if _, refused := Evaluate(message(t, "add b.consul. 1 "+text), zone{}, rows, rows.TSIGKey("all"), noon); refused != nil {
			t.Errorf("%s: %v", text, refused)
		}
	}
}

func TestMalformedUpdate(t *testing.T) {
	m := new(dns.Msg).SetUpdate("consul.")
	m.Ns = []dns.RR{&dns.RFC3597{Hdr: dns.RR_Header{Name: "b.consul.", Rrtype: dns.TypeMX, Class: dns.ClassINET}, Rdata: "0001"}}
	wire, err := m.Pack()
	if err == nil {
		err = m.Unpack(wire)
	}
	if err != nil {
		t.Fatal(err)
	}
	rows := fixture(t).Snapshot()
	const want = "FORMERR: b.consul.: malformed MX record: Mx is missing"
	if _, refused := Evaluate(m, zone{}, rows, rows.TSIGKey("all"), noon); refused == nil || refused.Error() != want {
		t.Errorf("%v, want %s", refused, want)
	}
}
