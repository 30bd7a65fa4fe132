package dns_test

import (
	"testing"

	"muster/catalog"
	"muster/dns/dnstest"
)

// TestNamedPorts asks for ports by name. Who names none gets the default one.
func TestNamedPorts(t *testing.T) {
	state := catalog.New()
	ports := []catalog.ServicePort{{Name: "http", Port: 80, Default: true}, {Name: "admin", Port: 9000}}
	for n, c := range []catalog.Command{
		&catalog.SetLevel{Level: 1},
		&catalog.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: "a", Name: "web", Port: 80, Ports: ports, Weights: catalog.DefaultWeights}},
		&catalog.Register{Node: catalog.Node{Name: "n2", Address: "10.0.0.2"}, Instance: &catalog.Instance{ID: "b", Name: "web", Port: 81, Tags: []string{"old.port"}, Weights: catalog.DefaultWeights}},
	} {
		if _, err := state.Apply(uint64(n+1), c); err != nil {
			t.Fatal(err)
		}
	}
	h := newHandler(t, sourceOf(state), nil)
	consul := soa("consul.", "consul.", state)
	dnstest.Run(t, h, []dnstest.Case{
		{Ask: "web.service.consul. SRV", Answer: `web.service.consul. SRV 1 1 80 n1.node.dc1.consul.
			web.service.consul. SRV 1 1 81 n2.node.dc1.consul.`, Extra: `n1.node.dc1.consul. A 10.0.0.1
			n2.node.dc1.consul. A 10.0.0.2`},
		{Ask: "admin.port.web.service.consul. SRV", Answer: "admin.port.web.service.consul. SRV 1 1 9000 n1.node.dc1.consul.", Extra: "n1.node.dc1.consul. A 10.0.0.1"},
		{Ask: "HTTP.port.web.service.dc1.consul. SRV", Answer: "HTTP.port.web.service.dc1.consul. SRV 1 1 80 n1.node.dc1.consul.", Extra: "n1.node.dc1.consul. A 10.0.0.1"},
		{Ask: "admin.port.web.service.consul. A", Answer: "admin.port.web.service.consul. A 10.0.0.1"},
		{Name: "a tag of that form", Ask: "old.port.web.service.consul. SRV", Answer: "old.port.web.service.consul. SRV 1 1 81 n2.node.dc1.consul.", Extra: "n2.node.dc1.consul. A 10.0.0.2"},
		{Ask: "port.web.service.consul. A", Ns: consul},
		{Ask: "none.port.web.service.consul. SRV", Rcode: "NXDOMAIN", Ns: consul},
	})
}
