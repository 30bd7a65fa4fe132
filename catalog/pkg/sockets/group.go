package sockets

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"
)

// ErrAbsent means that an address to listen on is not one of the host's. It may come later.
var ErrAbsent = errors.New("the host does not have this address")

// Status says whether a server listens on one of its addresses.
type Status struct {
	Protocol string // such as "dns-tls"
	Address  string // as configured
	Err      error  // nil if the server listens
}

// StartError returns the first error that should stop a start. An absent address is none.
func StartError(all []Status) error {
	for _, s := range all {
		if s.Err != nil && !errors.Is(s.Err, ErrAbsent) {
			return s.Err
		}
	}

	return nil
}

// Group holds the listeners of one protocol, on those of its addresses that can be bound. T is what a server keeps for
// one address. All may be called at any time. Calls of Set must not overlap.
type Group[T any] struct {
	Protocol string
	Network  Network
	Open     func(address string) (T, error)
	Close    func(T)

	members atomic.Pointer[[]member[T]]
}

type member[T any] struct {
	address  string
	listener T
}

// All returns the listeners, in the order of their addresses.
func (g *Group[T]) All() []T {
	var all []T
	for _, m := range g.current() {
		all = append(all, m.listener)
	}

	return all
}

func (g *Group[T]) current() []member[T] {
	if members := g.members.Load(); members != nil {
		return *members
	}

	return nil
}

// Set closes the listeners of other addresses, and opens those that are missing. It returns the status of each address.
//
// A listener stays open when the host loses its address. The kernel delivers to it again as soon as the address is back,
// so a floating address or a bridge that is made anew is served without a gap. A link-local address is the exception:
// its socket belongs to one interface, and a new interface of the same name is another.
func (g *Group[T]) Set(addresses []string) []Status {
	// Closing comes first, because an old listener may hold the port of a new one.
	kept := map[string]T{}
	for _, m := range g.current() {
		if slices.Contains(addresses, m.address) && !g.lostItsLink(m.address) {
			kept[m.address] = m.listener
		} else {
			g.Close(m.listener)
		}
	}

	var members []member[T]
	var all []Status
	for _, address := range addresses {
		var err error
		listener, isOpen := kept[address]
		if !isOpen {
			listener, err = g.Open(address)
		}
		if err == nil {
			members = append(members, member[T]{address, listener})
		}

		worthAProbe := err != nil || MayGo(address)
		if errors.Is(err, syscall.EADDRNOTAVAIL) || (worthAProbe && g.isAbsent(address)) {
			err = ErrAbsent
		}
		all = append(all, Status{g.Protocol, address, err})
	}

	g.members.Store(&members)
	return all
}

// MayGo reports whether a host can lose an address to listen on. It cannot lose loopback, a wildcard or a unix socket.
func MayGo(address string) bool {
	at, err := netip.ParseAddrPort(address)
	return err == nil && !at.Addr().IsLoopback() && !at.Addr().IsUnspecified()
}

func (g *Group[T]) lostItsLink(address string) bool {
	at, err := netip.ParseAddrPort(address)
	return err == nil && at.Addr().Zone() != "" && g.isAbsent(address)
}

// isAbsent tries an address with a socket on a free port. The list of the host's addresses would give other answers: it
// shows a new IPv6 address before it can be bound, and lacks those that ip_nonlocal_bind or a local route allow.
func (g *Group[T]) isAbsent(address string) bool {
	at, err := netip.ParseAddrPort(address)
	if err != nil || at.Addr().IsUnspecified() {
		return false
	}

	if zone := at.Addr().Zone(); zone != "" && !hasInterface(zone) {
		return true
	}

	probe, err := OrSystem(g.Network).ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(at.Addr(), 0)))
	if err != nil {
		return errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.ENODEV)
	}

	_ = probe.Close() // nothing was written
	return false
}
