package dns_test

import (
	"strings"
	"testing"

	"muster/catalog/pkg/testwait"
	"muster/dns/client"
)

func TestClientAsksOurServer(t *testing.T) {
	s, _ := startServer(t, sourceOf(largeCatalogOf(t, 1, 60)), nil)
	server := s.Addrs()[0].String()
	for _, c := range []struct {
		name, qtype string
		tcp         bool

		rcode, flags, protocol, errors string
		answers, additional            int
		retried                        bool
	}{
		{name: "s1.service.consul", qtype: "a", rcode: "NOERROR", flags: "qr aa rd", protocol: "udp", answers: 1},
		{name: "S1.service.consul.", qtype: "SRV", tcp: true, rcode: "NOERROR", flags: "qr aa rd", protocol: "tcp", answers: 1, additional: 2},
		{name: "s60.service.consul", qtype: "SRV", rcode: "NOERROR", flags: "qr aa rd", protocol: "tcp", answers: 60, additional: 120, retried: true},
		{name: "nope.service.consul", qtype: "A", rcode: "NXDOMAIN", flags: "qr aa rd", protocol: "udp", errors: `0 (Other): no service "nope"`},
		{name: "example.com", qtype: "TYPE65280", rcode: "REFUSED", flags: "qr rd", protocol: "udp", errors: "20 (Not Authoritative): not in a zone of this server"},
	} {
		r, err := client.Query(t.Context(), server, c.name, c.qtype, client.Options{TCP: c.tcp, Timeout: testwait.Timeout})
		if err != nil {
			t.Fatalf("%s %s: %v", c.name, c.qtype, err)
		}
		var errors []string
		for _, e := range r.EDNS.Errors {
			errors = append(errors, e.String())
		}
		if r.Rcode != c.rcode || strings.Join(r.Flags, " ") != c.flags || r.Protocol != c.protocol || r.Retried != c.retried ||
			len(r.Answer) != c.answers || len(r.Additional) != c.additional || strings.Join(errors, "; ") != c.errors {
			t.Errorf("%s %s: %+v, %+v", c.name, c.qtype, r, r.EDNS)
		}
		if r.Server != server || r.Took <= 0 || r.Size < 12 || r.Opcode != "QUERY" || r.EDNS.UDPSize != 1232 {
			t.Errorf("%s %s: %+v", c.name, c.qtype, r)
		}
	}
	r, err := client.Query(t.Context(), server, "S1.service.consul.", "A", client.Options{Timeout: testwait.Timeout})
	if err != nil || r.Question != "S1.service.consul. IN A" || r.Answer[0] != "S1.service.consul. 0 IN A 10.1.0.1" {
		t.Errorf("texts: %+v, %v", r, err)
	}
}
