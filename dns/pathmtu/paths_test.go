package pathmtu

import (
	"net/netip"
	"testing"
	"time"
)

// TestPaths learns limits on loopback. The kernel reports a huge MTU there, so the limit falls back to 512 bytes.
func TestPaths(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	client := netip.MustParseAddr("127.0.1.1")
	var p Paths
	if p.Any() || p.Limit(client, 1232, now) != 1232 {
		t.Error("a limit before anything is known")
	}
	if got := p.Learn(client, 1232, now); got != 512 || !p.Any() {
		t.Errorf("learned %d, any %t", got, p.Any())
	}
	for _, c := range []struct {
		client string
		size   int
		after  time.Duration
		want   int
	}{
		{"127.0.1.1", 1232, 0, 512},
		{"127.0.1.255", 1232, lifetime, 512},
		{"::ffff:127.0.1.2", 1232, 0, 512},
		{"127.0.1.1", 300, 0, 300},
		{"127.0.2.1", 1232, 0, 1232},
		{"::1", 1232, 0, 1232},
		{"127.0.1.1", 1232, lifetime + time.Second, 1232},
	} {
		if got := p.Limit(netip.MustParseAddr(c.client), c.size, now.Add(c.after)); got != c.want {
			t.Errorf("%s, %d octets after %v: %d, want %d", c.client, c.size, c.after, got, c.want)
		}
	}
}

// TestPathsAreBounded checks that a full table starts again with only the new network.
func TestPathsAreBounded(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	var p Paths
	for i := range maxNetworks + 1 {
		p.Learn(netip.AddrFrom4([4]byte{127, byte(i >> 8), byte(i), 1}), 1232, now)
		if known := len(*p.known.Load()); known != i%maxNetworks+1 {
			t.Fatalf("%d networks known after %d", known, i+1)
		}
	}
}
