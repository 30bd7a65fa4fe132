package apibackend

import (
	"net/netip"
	"testing"

	"muster/consensus/federation"
	"muster/consensus/gossip"
)

// A server's WAN gossip port shows in its tags, as in Consul.
func TestMemberHasWANPortTag(t *testing.T) {
	m := gossip.Member{Server: true, RPC: netip.MustParseAddrPort("10.0.0.1:8300"), Tags: map[string]string{federation.TagWAN: "[2001:db8::1]:8402"}}
	if got := apiMember(&m).Tags["wan_join_port"]; got != "8402" {
		t.Errorf("port %q", got)
	}
	m.Tags = nil
	if got, has := apiMember(&m).Tags["wan_join_port"]; has {
		t.Errorf("port %q where it is off", got)
	}
}
