package probes

import (
	"log/slog"
	"net"
	"net/netip"
	"testing"
)

func TestOnlyOnLoopback(t *testing.T) {
	poller := newListenerPoller(newSocketTable(), slog.New(slog.DiscardHandler))
	defer poller.close()
	poller.addresses = func() ([]net.Addr, error) { return []net.Addr{&net.IPNet{IP: net.ParseIP("192.0.2.1")}}, nil }
	loopback, everywhere := addrOf(listenShared(t, "tcp4", "127.0.0.1:0")).Port(), addrOf(listenShared(t, "tcp4", ":0")).Port()
	for _, tt := range []struct {
		name, address string
		port          uint16
		want          bool
	}{
		{"it listens on loopback", "192.0.2.1", loopback, true},
		{"it listens on all addresses", "192.0.2.1", everywhere, false},
		{"the address is another host's", "192.0.2.2", loopback, false},
		{"DNS gives out loopback", "127.0.0.1", loopback, false},
		{"it has no port", "192.0.2.1", 0, false},
	} {
		if got := poller.onlyOnLoopback(netip.AddrPortFrom(netip.MustParseAddr(tt.address), tt.port)); got != tt.want {
			t.Errorf("%s: %t", tt.name, got)
		}
	}
}
