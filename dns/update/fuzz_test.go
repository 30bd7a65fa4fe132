package update

import (
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// FuzzUpdate checks that the state takes every accepted update, that a key writes only its own names, and that DNS can
// send every stored record.
func FuzzUpdate(f *testing.F) {
	for _, seed := range []string{
		"yx a.dhcp.consul. TXT; nx b.dhcp.consul.; del a.dhcp.consul. TXT; add b.dhcp.consul. 1 AAAA ::1",
		"is a.dhcp.consul. A 10.0.0.1; is a.dhcp.consul. A 10.0.0.2; del a.dhcp.consul.",
		"del a.dhcp.consul. A 10.0.0.1; add c.dhcp.consul. 5 CNAME a.dhcp.consul.; add c.dhcp.consul. 5 TXT x",
		`add b.dhcp.consul. 5 TYPE65280 \# 3 010203; add b.dhcp.consul. 5 SRV 1 2 3 a.dhcp.consul.`,
		"add b.dhcp.consul. 5 HTTPS 1 . alpn=h2 port=8443; add b.dhcp.consul. 5 MX 1 a.dhcp.consul.",
		"del alias.consul.",
	} {
		wire, err := message(f, seed).Pack()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(wire)
	}
	f.Fuzz(func(t *testing.T, wire []byte) {
		var m dns.Msg
		if m.Unpack(wire) != nil {
			return
		}
		s := fixture(t)
		change, refused := Evaluate(&m, zone{}, s.Snapshot(), s.Snapshot().TSIGKey("dhcp"), noon.Add(time.Minute))
		if change == nil {
			return
		}
		if res, err := s.Apply(s.Applied()+1, change); refused != nil || err != nil || !res.OK {
			t.Fatalf("refusal %v, result %v, %v", refused, res, err)
		}
		if text := zoneText(s.Snapshot()); !strings.Contains(text, "alias 60 CNAME a.dhcp.consul.") {
			t.Fatalf("the record of another key is gone: %s", text)
		}
		records, _ := s.Snapshot().Records("")
		for _, r := range records {
			if r.Key == "dhcp" && !strings.HasSuffix(r.Owner.String(), ".dhcp") {
				t.Fatalf("the key wrote %s", r.Owner)
			}
			rr, err := RR(r, "a.")
			if err == nil {
				_, err = (&dns.Msg{Answer: []dns.RR{rr}}).Pack()
			}
			if err != nil {
				t.Fatalf("type %d, data %x cannot be sent: %v", r.Type, r.Data, err)
			}
		}
	})
}
