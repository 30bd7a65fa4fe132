package dns_test

import (
	"math/rand/v2"
	"testing"

	"muster/dns"
	"muster/dns/dnstest"
)

// TestMistypedAddresses: what can only be a mistyped IP address is no alias, and the explanation shows it.
func TestMistypedAddresses(t *testing.T) {
	state := dnstest.Catalog(t, `
		node n1 10.0.0.1
		service n1 web id=web-1 addr=10.0.0.256
		service n1 web id=web-2 addr=10.1.0.2
		service n1 lone addr=010.0.0.1
		service n1 name addr=db7.example`)
	h := newHandler(t, sourceOf(state), nil)
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "web.service.consul. A", Answer: "web.service.consul. A 10.1.0.2"},
		{Ask: "lone.service.consul. A", Ns: soa("consul.", "consul.", state), EDNS: "1232", EDE: "0 the name has no records of this type"},
		{Ask: "name.service.consul. CNAME", Answer: "name.service.consul. CNAME db7.example."},
	})
	e := resolver(t, nil).Explain(question(t, "lone.service.consul. A"), dns.View(sourceOf(state)), rand.New(rand.NewPCG(1, 2)))
	if got := consideredLine(e.Steps[0].Considered[0]); got != "out n1/lone no-address 010.0.0.1 weight=1" {
		t.Errorf("explained as %s", got)
	}
}
