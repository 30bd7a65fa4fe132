package resolve_test

import (
	"math/rand/v2"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/dns/dnssec"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// A server signs what any agent may answer: an older one knows neither stand-bys nor address limits. A transfer has no
// limit either. A signed answer under a limit has one address, which can differ in each reply.
func TestLimitsAndStandBysBeyondPlainAnswers(t *testing.T) {
	s := dnstest.Catalog(t, "node n1 10.0.0.1")
	dnstest.Apply(t, s, &command.SetLevel{Level: catalog.Level})
	var all []mdns.RR
	for address, priority := range map[string]int{"10.1.0.1": 1, "10.1.0.2": 1, "10.1.0.3": 1, "10.1.0.4": 5} {
		dnstest.Apply(t, s, &command.Register{Node: *s.Snapshot().Node("n1"), Instance: &catalog.Instance{
			ID: address, Name: "db", Address: address, Weights: catalog.DefaultWeights, DNS: &catalog.InstanceDNS{Priority: priority, AddressLimit: 2},
		}})
		rr, err := mdns.NewRR("db.service.consul. 0 A " + address)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, rr)
	}
	signer := resolve.Signer{Resolver: resolver(t, nil), View: resolve.View(dnstest.SourceOf(s)), Rand: rand.New(rand.NewPCG(1, 1))}
	if !signer.Confirm(&dnssec.Set{Records: all}) {
		t.Error("an older agent's answer is not signed")
	}
	seen := map[string]bool{}
	for range 100 {
		a := signer.Resolver.Resolve(resolve.Question{Name: "db.service.consul.", Type: mdns.TypeA, Signed: true}, signer.View, signer.Rand)
		if len(a.Answer) != 1 || !signer.Confirm(&dnssec.Set{Records: a.Answer}) {
			t.Fatalf("the signed answer is %v", a.Answer)
		}
		seen[a.Answer[0].String()] = true
	}
	exporter, err := resolve.NewZoneExporter(resolve.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	transferred := 0
	exporter.Zone("consul.").Records(s.Snapshot(), func(rr mdns.RR) bool {
		if seen[rr.String()] {
			transferred++
		}
		return true
	})
	if len(seen) != 3 || transferred != 3 {
		t.Errorf("signed answers have %v, and a transfer %d of those", seen, transferred)
	}
}

// A client without a server falls back to the whole answer, and an agent of an older release has no other.
func TestServerSignsAllLightAddresses(t *testing.T) {
	view := resolve.View(dnstest.SourceOf(webOn(t, "n1, n2 weights=0/0")))
	signer := resolve.Signer{Resolver: resolver(t, nil), View: view, Rand: rand.New(rand.NewPCG(1, 1))}

	q := resolve.Question{Name: "web.service.consul.", Type: mdns.TypeA, Signed: true, AllAddresses: true}
	whole := signer.Resolver.Resolve(q, view, signer.Rand).Answer
	if len(whole) != 2 || !signer.Confirm(&dnssec.Set{Records: whole}) {
		t.Errorf("want two addresses and a signature for %v", whole)
	}
}
