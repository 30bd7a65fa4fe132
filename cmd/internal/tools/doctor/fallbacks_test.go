package doctor

import (
	"net"
	"net/netip"
	"testing"

	"muster/cmd/internal/tools/hostdns"
)

func TestEvaluateFallbacks(t *testing.T) {
	right := lookup{addresses: []string{"10.0.0.1"}}
	other := lookup{addresses: []string{"198.51.100.1"}}
	denied := lookup{err: &net.DNSError{IsNotFound: true}}
	silent := lookup{err: &net.DNSError{IsTimeout: true}}
	f := hostdns.Fallbacks{Servers: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}

	for _, c := range []struct {
		name          string
		first, second lookup
		reported      bool
	}{
		{"the second denies the name", right, denied, true},
		{"the second has another address", right, other, true},
		{"the second knows the zone", right, right, false},
		{"the second is silent", right, silent, false},
		{"the first is wrong too", denied, denied, false},
	} {
		got := evaluateFallbacks(f, right.addresses, c.first, []lookup{c.second})
		if reported := len(got) > 0; reported != c.reported {
			t.Errorf("%s: %v, want a finding: %v", c.name, got, c.reported)
		}
	}
}
