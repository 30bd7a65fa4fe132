package hostaddr

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
)

// survey compares the host's addresses with each other, and with the routes to the agent's peers.
type survey struct {
	Question
	peers Peers // without loopback and the agent itself
}

func newSurvey(q Question) survey {
	s := survey{Question: q, peers: q.Peers()}

	// init writes the host's address of that day into retry_join. It is no evidence if init had nothing better.
	s.peers.Addrs = slices.DeleteFunc(slices.Clone(s.peers.Addrs), func(p netip.AddrPort) bool {
		own, isOwn := q.Addrs.Find(p.Addr())
		return p.Addr().IsLoopback() || p.Addr() == q.Record.Own.Addr() || (isOwn && own.Kind == Bridge)
	})
	return s
}

func (s survey) isAlone() bool { return len(s.peers.Addrs) == 0 && !s.peers.Unknown }

// hasPeerOn reports whether a peer is in the subnet of an address.
func (s survey) hasPeerOn(a Addr) bool {
	return slices.ContainsFunc(s.peers.Addrs, func(p netip.AddrPort) bool { return a.Prefix.Contains(p.Addr()) })
}

// source returns the address at which the route to a peer starts.
func (s survey) source(peer netip.Addr) (Addr, bool) {
	from, routed := s.Addrs.Find(s.Host.Source(peer))

	// If a route's own link has no address yet, the kernel takes that of any other link.
	if from.Kind == Bridge && !from.Prefix.Contains(peer) {
		return Addr{}, false
	}
	return from, routed && from.IP().IsGlobalUnicast()
}

func (s survey) hasRoute() bool {
	return slices.ContainsFunc(s.peers.Addrs, func(p netip.AddrPort) bool {
		_, routed := s.source(p.Addr())
		return routed
	})
}

// leadTo returns the address that the agent would use towards a peer.
func (s survey) leadTo(peer netip.Addr) (Addr, bool) {
	from, routed := s.source(peer)
	if !routed {
		return Addr{}, false
	}
	if from.Kind == Ordinary {
		return from, s.allows(from)
	}

	// The kernel prefers a temporary address for its own connections. The link's lasting one leads there too.
	siblings := s.ranked(s.Addrs.Where(func(a Addr) bool {
		sameLink := a.Link == from.Link && a.IP().Is4() == from.IP().Is4()
		return sameLink && a.Kind < from.Kind && s.allows(a)
	}))
	if i := slices.IndexFunc(siblings, func(a Addr) bool { return a.Prefix.Contains(from.IP()) }); i >= 0 {
		return siblings[i], true
	}
	if len(siblings) > 0 {
		return siblings[0], true
	}
	return from, s.allows(from)
}

// leading returns the address that leads to the servers. If several do, the one with a server in its subnet wins, and
// then the one that leads to most of them.
func (s survey) leading() (Addr, bool) {
	var leads Addrs
	votes := map[Addr]int{}
	for _, p := range s.peers.Addrs {
		a, found := s.leadTo(p.Addr())
		if !found {
			continue
		}
		if votes[a] == 0 {
			leads = append(leads, a)
		}
		votes[a]++
	}
	if len(leads) == 0 {
		return Addr{}, false
	}

	return slices.MinFunc(leads, func(a, b Addr) int {
		return cmp.Or(
			cmp.Compare(a.Kind, b.Kind),
			trueFirst(s.hasPeerOn(a), s.hasPeerOn(b)),
			cmp.Compare(votes[b], votes[a]),
			s.compare(a, b),
		)
	}), true
}

// peersFrom returns the peers that an address leads to.
func (s survey) peersFrom(from Addr) []netip.AddrPort {
	return slices.DeleteFunc(slices.Concat(s.peers.Self, s.peers.Addrs), func(p netip.AddrPort) bool {
		a, found := s.leadTo(p.Addr())
		return !found || a != from
	})
}

// compare orders addresses, the best first: by their kind, private before public, and IPv4 before IPv6.
func (s survey) compare(a, b Addr) int {
	x, y := a.IP(), b.IP()
	return cmp.Or(
		cmp.Compare(a.Kind, b.Kind),
		trueFirst(s.PreferIPv6 && x.Is6(), s.PreferIPv6 && y.Is6()),
		trueFirst(IsPrivate(x), IsPrivate(y)),
		trueFirst(x.Is4(), y.Is4()),
	)
}

func (s survey) ranked(list Addrs) Addrs {
	return slices.SortedStableFunc(slices.Values(list), s.compare)
}

// best returns the allowed addresses of the best rank.
func (s survey) best() Addrs {
	all := s.ranked(s.Addrs.Where(s.allows))
	return all.Where(func(a Addr) bool { return s.compare(a, all[0]) == 0 })
}

const needsSecurity = "is public, and so needs a gossip key and certificates"

// whyNoRoute says why no address leads to the servers.
func (s survey) whyNoRoute() string {
	for _, p := range s.peers.Addrs {
		if from, routed := s.source(p.Addr()); routed {
			return fmt.Sprintf("the route to %s starts at %s, which %s", p.Addr(), from.IP(), needsSecurity)
		}
	}
	if len(s.peers.Addrs) > 0 {
		return fmt.Sprintf("the host has no route to %s", s.peers.Addrs[0].Addr())
	}
	return "the host has no address that other agents can reach"
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
