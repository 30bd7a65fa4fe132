package dns_test

import (
	"context"
	"errors"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/metrics"
)

func TestUnsignedAnswersAreCounted(t *testing.T) {
	reg := metrics.New(metrics.Build{})
	signing := &resolve.Signing{Keys: newSigning(t).Keys, Ask: func(context.Context, []byte) ([]byte, error) { return nil, errors.New("no server") }}
	h, err := dns.NewHandler(resolve.DefaultConfig(), &signedView{dnstest.Catalog(t, signedCatalog), signing}, dns.Deps{Metrics: reg.DNS})
	if err != nil {
		t.Fatal(err)
	}
	dnstest.Exchange(h, signedQuery(t, "web.service.consul.", mdns.TypeA), true)
	r, err := reg.Read()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range r.Counters {
		if c.Name == "muster_dns_unsigned_total" && c.Value != map[string]float64{"no_server": 1}[c.Labels["reason"]] {
			t.Errorf("%s: %v", c.Labels["reason"], c.Value)
		}
	}
}
