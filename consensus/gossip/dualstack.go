package gossip

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"

	"muster/catalog/pkg/sockets"
)

// TagAltAddr is the tag that holds an agent's address of the other IP family. Members use it when they have no route to
// the advertised address.
const TagAltAddr = "further"

// IsNoRoute reports whether an error means that this host cannot reach an address at all, for example because it has no
// IPv6.
func IsNoRoute(err error) bool {
	_, family := errors.AsType[*net.AddrError](err)
	return family || errors.Is(err, syscall.ENETUNREACH) || errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT)
}

// addressBook tells the sockets how to reach members that have only one IP family, or both.
type addressBook struct {
	self    string
	members *memberTable
	cached  atomic.Pointer[addressIndex]
}

// addressIndex is a snapshot of the members' addresses.
type addressIndex struct {
	alternate map[netip.Addr]netip.Addr // by advertised address
	dualStack []netip.AddrPort          // other live members that have both families
	all       map[netip.AddrPort]bool
	changed   <-chan struct{} // closed when the snapshot may be outdated
}

func (b *addressBook) index() *addressIndex {
	f := b.cached.Load()
	if f != nil {
		select {
		case <-f.changed:
		default:
			return f
		}
	}
	f = &addressIndex{alternate: map[netip.Addr]netip.Addr{}, all: map[netip.AddrPort]bool{}, changed: b.members.changes()}
	for _, m := range b.members.list(false) {
		alt, err := netip.ParseAddr(m.Tags[TagAltAddr])
		at := netip.AddrPortFrom(m.Addr, m.Port)
		f.all[at] = true
		if err != nil {
			continue
		}
		f.alternate[m.Addr] = alt
		if m.Status == Alive && m.Name != b.self {
			f.dualStack = append(f.dualStack, at)
		}
	}
	b.cached.Store(f)
	return f
}

// AltAddr returns the address of the other IP family for the agent at a. The result is invalid if there is none.
func (p *Pool) AltAddr(a netip.Addr) netip.Addr { return p.addrBook.altAddr(a) }

func (b *addressBook) altAddr(a netip.Addr) netip.Addr { return b.index().alternate[a.Unmap()] }

// relay returns a random live member that has both families. The result is invalid if there is none.
func (b *addressBook) relay() netip.AddrPort {
	both := b.index().dualStack
	if len(both) == 0 {
		return netip.AddrPort{}
	}
	return both[rand.IntN(len(both))]
}

func (b *addressBook) isMember(at netip.AddrPort) bool { return b.index().all[at] }

// useAddresses lets the sockets use alternate addresses and relays.
func (s *Sockets) useAddresses(b *addressBook) { s.addrBook.Store(b) }

// fallbackAddr returns where to retry an attempt that failed with err. The result is invalid if there is no such
// address.
func (s *Sockets) fallbackAddr(to netip.AddrPort, err error) netip.AddrPort {
	book := s.addrBook.Load()
	if err == nil || book == nil || !IsNoRoute(err) {
		return netip.AddrPort{}
	}
	if a := book.altAddr(to.Addr()); a.IsValid() {
		return netip.AddrPortFrom(a, to.Port())
	}
	return netip.AddrPort{}
}

// socketFor returns the socket that sends packets to an address. A socket bound to one IP family cannot send to the
// other. During a migration hosts have both families but advertise one, so such packets leave from a second socket. It
// receives nothing, because a probe names its reply address.
func (s *Sockets) socketFor(to netip.Addr) sockets.UDPConn {
	bound := s.Addr().Addr()
	if bound.IsUnspecified() || bound.Is4() == to.Unmap().Is4() {
		return s.udp
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.otherUDP == nil && s.ctx.Err() == nil {
		network := "udp6"
		if to.Unmap().Is4() {
			network = "udp4"
		}
		if c, err := s.network.ListenUDP(network, nil); err == nil {
			s.otherUDP = c
		}
	}
	if s.otherUDP == nil {
		return s.udp // sending on it returns the error
	}
	return s.otherUDP
}

// SetZone remembers the zone of a link-local address, for later connections that name no zone.
func (s *Sockets) SetZone(a netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.zones[a.WithZone("")] = a.Zone()
}

// withZone adds the zone that SetZone stored.
func (s *Sockets) withZone(addr string) string {
	at, err := netip.ParseAddrPort(addr)
	if err != nil {
		return addr
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if zone := s.zones[at.Addr()]; zone != "" {
		return netip.AddrPortFrom(at.Addr().WithZone(zone), at.Port()).String()
	}
	return addr
}

// An IPv4-only host and an IPv6-only host cannot probe each other. memberlist asks three random members for help, but
// if few hosts have both families, these usually cannot help either, and live members are declared dead. So such
// packets go through a dual-stack member, which forwards them unchanged.

// relayMark is the first byte of a packet to forward. memberlist's packets start with a lower number, or with 244.
const relayMark = 0xd0

// relayHeader is the length of the prefix: the mark, the destination address and its port.
const relayHeader = 1 + 16 + 2

// wrapForRelay prefixes a packet with its destination.
func wrapForRelay(b []byte, to netip.AddrPort) []byte {
	addr := to.Addr().As16()
	out := append(make([]byte, 0, relayHeader+len(b)), relayMark)
	out = binary.BigEndian.AppendUint16(append(out, addr[:]...), to.Port())
	return append(out, b...)
}

// relay returns a member that can forward packets. The result is invalid if there is none.
func (s *Sockets) relay() netip.AddrPort {
	if book := s.addrBook.Load(); book != nil {
		return book.relay()
	}
	return netip.AddrPort{}
}

// forward handles a relay packet and reports whether b was one. It forwards only from one IP family to the other, and
// only to a member's gossip address. The sender need not be a member: the receiver's keys decide what it accepts, as
// for any packet.
func (s *Sockets) forward(b []byte, from netip.Addr) bool {
	if b[0] != relayMark {
		return false
	}
	book := s.addrBook.Load()
	if len(b) <= relayHeader || b[relayHeader] == relayMark || book == nil {
		return true
	}
	to := netip.AddrPortFrom(netip.AddrFrom16([16]byte(b[1:17])).Unmap(), binary.BigEndian.Uint16(b[17:]))
	if from.Unmap().Is4() != to.Addr().Is4() && book.isMember(to) {
		_ = s.send(b[relayHeader:], to) // packets may be lost
	}
	return true
}
