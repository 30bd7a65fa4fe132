package resolve_test

import (
	"fmt"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// TestNodeSuffixesKeepUp checks that the index follows node changes, before and after it has collected the suffixes.
func TestNodeSuffixesKeepUp(t *testing.T) {
	put := func(name string) command.Command {
		return &command.Register{Node: catalog.Node{Name: name, Datacenter: "dc1", Address: "10.0.0.1"}}
	}
	s := state.New()
	ends := new(resolve.NameIndex)
	for step, c := range []command.Command{
		put("plain"), put("web1.Rack2.example"), &command.SetKey{Key: []byte("k")}, put("web2.rack2.example"), &command.Deregister{Node: "web1.rack2.example"},
		put("x.other"), &command.Deregister{Node: "web2.rack2.example"}, put("rack2"), &command.Deregister{Node: "x.other"},
	} {
		dnstest.Apply(t, s, c)
		snapshot := s.Snapshot()
		for range 40 { // more than maxScans
			for _, name := range []string{"example", "rack2.example", "rack2", "web1.rack2.example", "ack2.example", "other", "plain", "none"} {
				if got, want := ends.HasNodeBelow(snapshot, name), snapshot.HasNodeBelow(name); got != want {
					t.Fatalf("step %d: nodes below %s: %t, want %t", step, name, got, want)
				}
			}
		}
	}
}

// BenchmarkNodeSuffixes measures the extra cost of an unknown node name.
func BenchmarkNodeSuffixes(b *testing.B) {
	s := state.New()
	for i := range 5000 {
		if _, err := s.Apply(s.Applied()+1, &command.Register{Node: catalog.Node{Name: fmt.Sprintf("n%d.example", i), Address: "10.0.0.1"}}); err != nil {
			b.Fatal(err)
		}
	}
	snapshot, ends := s.Snapshot(), new(resolve.NameIndex)
	b.ReportAllocs()
	for b.Loop() {
		if ends.HasNodeBelow(snapshot, "nobody") {
			b.Fatal("there is none")
		}
	}
}
