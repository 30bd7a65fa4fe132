package resolve_test

import (
	"slices"
	"strings"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// Each step is followed by the servers that the answers and the transfer name. The serial moves with the transfer.
func TestZoneAlwaysHasNameServers(t *testing.T) {
	s := dnstest.Catalog(t, `
		node s1 10.0.0.1
		node s2 10.0.0.2
		service s1 consul port=8300
		service s2 consul port=8300
		check s1 serfHealth passing
		check s2 serfHealth passing`)
	exporter, err := resolve.NewZoneExporter(resolve.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	hold := func(node string) command.Command {
		return &command.SetHold{Hold: catalog.Hold{Selection: catalog.Selection{Node: node}}, Force: true}
	}
	dies := func(node string) command.Command {
		return &command.SetStatus{Node: node, CheckID: catalog.SerfHealth, Status: catalog.Critical}
	}
	for _, step := range []struct {
		name                  string
		do                    command.Command
		answered, transferred string
	}{
		{"both are healthy", &command.SetLevel{Level: catalog.Level}, "1 2", "1 2"},
		{"one is held", hold("s1"), "2", "2"},
		{"both are held", hold("s2"), "1 2", "1 2"},
		{"one is dead too", dies("s2"), "1", "1"},
		{"both are dead", dies("s1"), "1 2", "1 2"},
		{"one is removed", &command.Deregister{Node: "s1", ServiceID: "consul"}, "2", "2"},
	} {
		before, _ := s.Snapshot().ZoneSerial()
		dnstest.Apply(t, s, step.do)
		ns, address := dnstest.Case{Name: step.name, Ask: "consul. NS"}, dnstest.Case{Name: step.name, Ask: "ns.consul. A"}
		for n := range strings.FieldsSeq(step.answered) {
			ns.Answer += "consul. NS s" + n + ".node.dc1.consul.\n"
			ns.Extra += "s" + n + ".node.dc1.consul. A 10.0.0." + n + "\n"
			address.Answer += "ns.consul. A 10.0.0." + n + "\n"
		}
		dnstest.Run(t, dnstest.NewHandler(t, dnstest.SourceOf(s), nil), []dnstest.Case{ns, address})
		var got []string
		exporter.Zone("consul.").Records(s.Snapshot(), func(rr mdns.RR) bool {
			if ns, is := rr.(*mdns.NS); is {
				got = append(got, ns.Ns[1:2])
			}
			return true
		})
		slices.Sort(got)
		if after, _ := s.Snapshot().ZoneSerial(); strings.Join(got, " ") != step.transferred || after == before {
			t.Errorf("%s: the transfer names %v, want %q; the serial went from %d to %d", step.name, got, step.transferred, before, after)
		}
	}
}
