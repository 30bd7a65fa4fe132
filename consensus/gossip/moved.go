package gossip

import (
	"errors"
	"net/netip"
	"time"
)

// blockTime is how long nothing is sent to an address that an agent has moved from. On a LAN the address is found dead
// before that. Each message from the new address restarts the time.
const blockTime = 30 * time.Second

var errMoved = errors.New("the agent has moved to another address")

// isSameAgent reports whether two members with one name are one agent that lists both addresses as its own. An agent on
// another host with a copied data directory does not.
func isSameAgent(a, b candidate) bool {
	lists := func(a, b candidate) bool { return a.meta.Tags[TagAltAddr] == b.addr.Addr().String() }
	return a.meta.ID == b.meta.ID && a.addr.Port() == b.addr.Port() && (lists(a, b) || lists(b, a))
}

// blockOldAddr stops traffic to the old address of a member that has moved. An agent that listens on all addresses
// still answers at the old one, so memberlist would never find it dead and accept the new one.
func (p *Pool) blockOldAddr(a, b candidate) {
	s, ok := p.transport.(interface {
		block(old, now netip.AddrPort)
	})
	switch {
	case !ok || a.name == p.cfg.Name:
	case a.meta.Run < b.meta.Run:
		s.block(a.addr, b.addr)
	}
}

func (s *Sockets) block(old, now netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.blocked, now)
	s.blocked[old] = time.Now().Add(blockTime)
}

// isBlocked reports whether an agent has recently moved from an address.
func (s *Sockets) isBlocked(at netip.AddrPort) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	until, left := s.blocked[at]
	if left && time.Now().After(until) {
		delete(s.blocked, at)
		return false
	}
	return left
}
