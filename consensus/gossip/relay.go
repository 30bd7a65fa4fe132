package gossip

import (
	"encoding/binary"
	"net/netip"
)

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
	if g := s.guide.Load(); g != nil {
		return (*g).relay()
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
	g := s.guide.Load()
	if len(b) <= relayHeader || b[relayHeader] == relayMark || g == nil {
		return true
	}
	to := netip.AddrPortFrom(netip.AddrFrom16([16]byte(b[1:17])).Unmap(), binary.BigEndian.Uint16(b[17:]))
	if from.Unmap().Is4() != to.Addr().Is4() && (*g).member(to) {
		_ = s.send(b[relayHeader:], to) // packets may be lost
	}
	return true
}
