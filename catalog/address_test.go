package catalog

import (
	"reflect"
	"testing"
)

func TestForWAN(t *testing.T) {
	plain := &Node{Name: "n", Address: "10.0.0.1", TaggedAddresses: map[string]string{"lan": "10.0.0.1", "lan_ipv4": "10.0.0.1"}}
	if got := plain.ForWAN(); got != plain {
		t.Errorf("a node without an address for others became %+v", got)
	}
	n := &Node{Name: "n", Address: "10.0.0.1", TaggedAddresses: map[string]string{
		"lan": "10.0.0.1", "lan_ipv4": "10.0.0.1", "lan_ipv6": "fd00::1", "wan": "192.0.2.1", "wan_ipv4": "192.0.2.1"}}
	want := map[string]string{"lan": "10.0.0.1", "lan_ipv4": "192.0.2.1", "wan": "192.0.2.1", "wan_ipv4": "192.0.2.1"}
	if got := n.ForWAN(); got.Address != "192.0.2.1" || !reflect.DeepEqual(got.TaggedAddresses, want) || n.Address != "10.0.0.1" {
		t.Errorf("got %+v", got)
	}
	for _, c := range []struct {
		tagged  map[string]ServiceAddress
		address string
		port    int
	}{
		{nil, "10.0.0.2", 80},
		{map[string]ServiceAddress{"lan": {"10.0.0.2", 80}}, "10.0.0.2", 80},
		{map[string]ServiceAddress{"wan": {"192.0.2.2", 8080}}, "192.0.2.2", 8080},
		{map[string]ServiceAddress{"wan": {"192.0.2.2", 0}}, "192.0.2.2", 80},
		{map[string]ServiceAddress{"wan": {"", 8080}}, "10.0.0.2", 8080},
	} {
		i := &Instance{Address: "10.0.0.2", Port: 80, TaggedAddresses: c.tagged}
		if got := i.ForWAN(); got.Address != c.address || got.Port != c.port {
			t.Errorf("%v: %s:%d, want %s:%d", c.tagged, got.Address, got.Port, c.address, c.port)
		}
	}
}
