package server

import (
	"net/netip"
	"testing"
)

func TestHostKey(t *testing.T) {
	for _, tt := range []struct{ client, server, want string }{
		{"192.0.2.7", "192.0.2.1", "192.0.2.7"},
		{"fd00::7", "2001:db8::1", "fd00::7"},
		{"fe80::7%eth0", "fe80::1%eth0", "fe80::7%eth0"},
		{"2001:db8::7", "2001:db8::1", "2001:db8::7"},
		{"2001:db8:1::7", "2001:db8::1", "2001:db8:1::"},
	} {
		if got := hostKey(netip.MustParseAddr(tt.client), netip.MustParseAddr(tt.server)); got.String() != tt.want {
			t.Errorf("%s at %s counts as %s, want %s", tt.client, tt.server, got, tt.want)
		}
	}
}
