package dns_test

import (
	"testing"

	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/metrics"
)

// The alert on slow answers must not depend on the speed of the recursors.
func TestOwnAnswersLeaveOutRecursors(t *testing.T) {
	source := dnstest.SourceOf(dnstest.Catalog(t, "node n1 10.0.0.1\nservice n1 web port=1\nservice n1 db addr=db.example.com port=1"))
	cfg := resolve.DefaultConfig()
	cfg.Recursors = []string{newUpstream(t, always(t, "0")).addr}
	for ask, want := range map[string]uint64{
		"web.service.consul. A": 1, "none.service.consul. A": 1,
		"www.example.com. A": 0, "db.service.consul. A": 0, "db.service.consul. SRV": 0,
	} {
		reg := metrics.New(metrics.Build{})
		h, err := dns.NewHandler(cfg, source, dns.Deps{Metrics: reg.DNS, Recursor: reg.Recursor})
		if err != nil {
			t.Fatal(err)
		}
		dnstest.Ask(t, h, dnstest.Case{Ask: ask, With: "rd"})
		h.Recursors().Close()
		reading, err := reg.Read()
		if err != nil {
			t.Fatal(err)
		}
		counts := map[string]uint64{}
		for _, o := range reading.Observations {
			counts[o.Name] = o.Count
		}
		if own, all := counts["muster_dns_own_answer_seconds"], counts["muster_dns_query_duration_seconds"]; own != want || all != 1 {
			t.Errorf("%s: %d of %d answers are its own, want %d of 1", ask, own, all, want)
		}
	}
}
