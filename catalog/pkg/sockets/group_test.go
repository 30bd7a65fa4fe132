package sockets

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// changingHost has the addresses that a test gives it.
type changingHost struct {
	Network
	has []string
}

type probe struct{ UDPConn }

func (probe) Close() error { return nil }

func (h *changingHost) ListenUDP(_ string, at *net.UDPAddr) (UDPConn, error) {
	if !slices.Contains(h.has, at.IP.String()) {
		return nil, syscall.EADDRNOTAVAIL
	}

	return probe{}, nil
}

func TestGroupFollowsTheHost(t *testing.T) {
	host := &changingHost{}
	var calls []string
	g := &Group[string]{
		Network: host,
		Close:   func(address string) { calls = append(calls, "close "+address) },
		Open: func(address string) (string, error) {
			at := netip.MustParseAddrPort(address)
			if _, err := host.ListenUDP("udp", net.UDPAddrFromAddrPort(at)); err != nil {
				return "", err
			}
			if at.Port() == 80 {
				return "", syscall.EADDRINUSE
			}

			calls = append(calls, "open "+address)
			return address, nil
		},
	}

	for _, step := range []struct {
		name, has, wanted string
		calls, missing    string
		stopsAStart       bool
	}{
		{name: "one address is late", has: "10.0.0.1", wanted: "10.0.0.1:53 10.0.0.2:53", calls: "open 10.0.0.1:53", missing: "10.0.0.2:53"},
		{name: "it comes", has: "10.0.0.1 10.0.0.2", wanted: "10.0.0.1:53 10.0.0.2:53", calls: "open 10.0.0.2:53"},
		{name: "it goes, and its socket stays", has: "10.0.0.1", wanted: "10.0.0.1:53 10.0.0.2:53", missing: "10.0.0.2:53"},
		{name: "it is back", has: "10.0.0.1 10.0.0.2", wanted: "10.0.0.1:53 10.0.0.2:53"},
		{name: "another replaces it", has: "10.0.0.1 10.0.0.3", wanted: "10.0.0.3:53 10.0.0.1:53", calls: "close 10.0.0.2:53, open 10.0.0.3:53"},
		{name: "a port is taken", has: "10.0.0.1 10.0.0.3", wanted: "10.0.0.3:53 10.0.0.1:53 10.0.0.1:80", missing: "10.0.0.1:80", stopsAStart: true},
	} {
		host.has = strings.Fields(step.has)
		calls = nil

		statuses := g.Set(strings.Fields(step.wanted))

		var missing []string
		for _, s := range statuses {
			if s.Err != nil {
				missing = append(missing, s.Address)
			}
		}
		got := fmt.Sprintf("%q, missing %q, stops a start: %v", strings.Join(calls, ", "), strings.Join(missing, " "), StartError(statuses) != nil)
		want := fmt.Sprintf("%q, missing %q, stops a start: %v", step.calls, step.missing, step.stopsAStart)
		if got != want {
			t.Errorf("%s: got %s, want %s", step.name, got, want)
		}
	}

	if got := strings.Join(g.All(), " "); got != "10.0.0.3:53 10.0.0.1:53" {
		t.Errorf("the listeners are %s, and not in the order of their addresses", got)
	}
}

func TestAddressOnAMissingInterfaceIsAbsent(t *testing.T) {
	g := &Group[net.Listener]{Open: func(address string) (net.Listener, error) { return net.Listen("tcp", address) }}

	if s := g.Set([]string{"[fe80::1%nosuchlink0]:0"}); !errors.Is(s[0].Err, ErrAbsent) {
		t.Errorf("got %v, want %v", s[0].Err, ErrAbsent)
	}
}
