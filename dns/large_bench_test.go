package dns_test

import (
	"fmt"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns/dnstest"
)

// largeCatalog returns one service whose instances each have a check.
func largeCatalog(t testing.TB, instances int) *state.State {
	s := state.New()
	var all command.Batch
	for i := range instances {
		id := fmt.Sprint("i", i)
		all.Commands = append(all.Commands, &command.Register{
			Node: catalog.Node{Name: fmt.Sprint("n", i%1000), Datacenter: "dc1", Address: fmt.Sprintf("10.0.%d.%d", i%1000>>8, i&255)},
			Instance: &catalog.Instance{
				ID: id, Name: "large", Port: 80, Weights: catalog.DefaultWeights, Address: fmt.Sprintf("10.%d.%d.%d", 1+i>>16, i>>8&255, i&255),
				TaggedAddresses: map[string]catalog.ServiceAddress{"lan_ipv6": {Address: fmt.Sprintf("2001:db8::%x", i+1)}},
			},
			Checks: []*catalog.Check{{ID: "c" + id, ServiceID: id, Status: catalog.Passing}},
		})
	}
	if _, err := s.Apply(1, &all); err != nil {
		t.Fatal(err)
	}
	return s
}

// BenchmarkLarge answers for a service that does not fit one message: repeatedly, and after one instance has changed.
func BenchmarkLarge(b *testing.B) {
	state := largeCatalog(b, 20000)
	for _, udp := range []bool{false, true} {
		for _, qtype := range []uint16{mdns.TypeSRV, mdns.TypeA, mdns.TypeAAAA} {
			h := dnstest.NewHandler(b, dnstest.LiveSource{state}, nil)
			cache, out := h.NewCacheDriver(udp, 1), make([]byte, mdns.MaxMsgSize)
			query := dnstest.PackQuery(b, "large.service.consul.", qtype, 1232)
			ask := func() {
				if _, ok := cache.Answer(out, query, dnstest.Localhost); !ok {
					dnstest.Exchange(h, query, udp)
				}
			}
			name := map[bool]string{false: "TCP", true: "UDP"}[udp] + "/" + mdns.TypeToString[qtype]
			b.Run(name+"/again", func(b *testing.B) {
				ask()
				b.ReportAllocs()
				for b.Loop() {
					ask()
				}
			})
			b.Run(name+"/changed", func(b *testing.B) {
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					change(b, state, i)
					ask()
				}
			})
		}
	}
}

// change toggles one instance's check between critical and passing.
func change(t testing.TB, state *state.State, i int) {
	id := i / 2 % 20000
	c := &command.SetStatus{Node: fmt.Sprint("n", id%1000), CheckID: fmt.Sprint("ci", id), Status: []catalog.Status{catalog.Critical, catalog.Passing}[i%2]}
	if _, err := state.Apply(state.Applied()+1, c); err != nil {
		t.Fatal(err)
	}
}
