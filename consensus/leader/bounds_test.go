package leader

import (
	"fmt"
	"testing"

	"muster/catalog"
	"muster/consensus/gossip"
)

func TestKnownDatacentersKeepTheirPlaces(t *testing.T) {
	known := &catalog.Datacenters{}
	for n := range catalog.MaxDatacenters {
		name := fmt.Sprint("site", n)
		known.Known = append(known.Known, catalog.Datacenter{Name: name, Servers: []string{"s1." + name}})
	}

	for status, wantNew := range map[string]bool{"alive": false, "left": true} {
		wan := &fakeWAN{changed: make(chan struct{}), members: map[string]gossip.Member{}}
		wan.set("s1.new alive", "s1.site0 "+status)
		members, _ := wan.Members()

		got := &catalog.Datacenters{Known: (&datacenterSync{WAN: wan, home: "dc1"}).desired(known, members, noon)}
		if hasNew := got.Find("new") != nil; hasNew != wantNew || len(got.Known) != catalog.MaxDatacenters {
			t.Errorf("site0 is %s: %d are listed, the new one: %t, want %t", status, len(got.Known), hasNew, wantNew)
		}
	}
}
