package gossip

import (
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"syscall"
)

// TagFurther is the tag with an agent's address of the other family, for members that have no way to the one it tells.
const TagFurther = "further"

// NoWay reports whether an error says that this host has no way to an address at all, as one without IPv6 has to none of it.
func NoWay(err error) bool {
	_, family := errors.AsType[*net.AddrError](err)
	return family || errors.Is(err, syscall.ENETUNREACH) || errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT)
}

// guide tells how members are reached that have addresses of one family, or of both.
type guide interface {
	Further(netip.Addr) netip.Addr // the other address of the member at an address, or invalid
	relay() netip.AddrPort         // a living member that has both, or invalid
	member(netip.AddrPort) bool    // whether one gossips at an address
}

// families are the addresses of members.
type families struct {
	further map[netip.Addr]netip.Addr // by those that they tell
	both    []netip.AddrPort          // others that are alive and have one
	all     map[netip.AddrPort]bool
	changed <-chan struct{} // closed when this may be outdated
}

func (p *Pool) addresses() *families {
	f := p.families.Load()
	if f != nil {
		select {
		case <-f.changed:
		default:
			return f
		}
	}
	f = &families{further: map[netip.Addr]netip.Addr{}, all: map[netip.AddrPort]bool{}, changed: p.book.changes()}
	for _, m := range p.book.list(false) {
		further, err := netip.ParseAddr(m.Tags[TagFurther])
		at := netip.AddrPortFrom(m.Addr, m.Port)
		f.all[at] = true
		if err != nil {
			continue
		}
		f.further[m.Addr] = further
		if m.Status == Alive && m.Name != p.cfg.Name {
			f.both = append(f.both, at)
		}
	}
	p.families.Store(f)
	return f
}

// Further returns the address of the other family at which the agent at an address is reached as well, or an invalid one.
func (p *Pool) Further(a netip.Addr) netip.Addr { return p.addresses().further[a.Unmap()] }

func (p *Pool) relay() netip.AddrPort {
	both := p.addresses().both
	if len(both) == 0 {
		return netip.AddrPort{}
	}
	return both[rand.IntN(len(both))]
}

func (p *Pool) member(at netip.AddrPort) bool { return p.addresses().all[at] }

// ask has the sockets follow a guide.
func (s *Sockets) ask(g guide) { s.guide.Store(&g) }

// furtherOf is where to try again what failed with err, or invalid.
func (s *Sockets) furtherOf(to netip.AddrPort, err error) netip.AddrPort {
	g := s.guide.Load()
	if err == nil || g == nil || !NoWay(err) {
		return netip.AddrPort{}
	}
	if a := (*g).Further(to.Addr()); a.IsValid() {
		return netip.AddrPortFrom(a, to.Port())
	}
	return netip.AddrPort{}
}

// sender is the socket that packets to an address leave from. One that is bound to an IPv4 address cannot send to an IPv6
// one, nor the other way round. Hosts that move from one to the other have both for a while, but tell one, so such packets
// leave from a socket of their own. Nobody answers to it: who probes says where the answer is to go.
func (s *Sockets) sender(to netip.Addr) *net.UDPConn {
	bound := s.Addr().Addr()
	if bound.IsUnspecified() || bound.Is4() == to.Unmap().Is4() {
		return s.udp
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.other == nil && s.ctx.Err() == nil {
		network := "udp6"
		if to.Unmap().Is4() {
			network = "udp4"
		}
		if c, err := net.ListenUDP(network, nil); err == nil {
			s.other = c
		}
	}
	if s.other == nil {
		return s.udp // which says what is wrong
	}
	return s.other
}

// OnLink remembers the zone of a link-local address, for connections to it without one.
func (s *Sockets) OnLink(a netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.links[a.WithZone("")] = a.Zone()
}

// zoned adds the zone to an address that OnLink was told of.
func (s *Sockets) zoned(addr string) string {
	at, err := netip.ParseAddrPort(addr)
	if err != nil {
		return addr
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if zone := s.links[at.Addr()]; zone != "" {
		return netip.AddrPortFrom(at.Addr().WithZone(zone), at.Port()).String()
	}
	return addr
}
