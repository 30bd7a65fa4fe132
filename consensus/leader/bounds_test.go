package leader

import (
	"fmt"
	"log/slog"
	"strings"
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

		var log strings.Builder
		sync := &datacenterSync{WAN: wan, home: "dc1", log: slog.New(slog.NewTextHandler(&log, nil))}
		got := &catalog.Datacenters{Known: sync.desired(known, members)}
		if strings.Contains(log.String(), "datacenters=[new]") == wantNew {
			t.Errorf("site0 is %s: the log must name a datacenter exactly if it is left out: %q", status, &log)
		}
		if hasNew := got.Find("new") != nil; hasNew != wantNew || len(got.Known) != catalog.MaxDatacenters {
			t.Errorf("site0 is %s: %d are listed, the new one: %t, want %t", status, len(got.Known), hasNew, wantNew)
		}
	}
}
