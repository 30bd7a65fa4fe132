package hostaddr

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Question is what [Choose] knows about an agent whose address is not configured.
type Question struct {
	Host   Host
	Addrs  Addrs  // what Host has listed
	Record Record // zero on a new host
	// Peers returns the agent's servers. It is called only if the recorded address does not do.
	Peers func() Peers
	// Public allows a public address.
	Public bool
	// PreferIPv6 ranks IPv6 before IPv4, where no route decides.
	PreferIPv6 bool
	// Founds is set for a server that starts a cluster if it reaches none.
	Founds bool
}

// Peers are the agents that an agent must reach: its servers, or the clients of an only server.
type Peers struct {
	Addrs []netip.AddrPort // of gossip
	// Unknown is set if there are more, whose addresses are not known yet.
	Unknown bool
	// Self is what the names of the servers give, if they give only this host. It counts only in a [Trial]: an only server
	// that has moved with its clients has nobody else to ask.
	Self []netip.AddrPort
}

// Choice is the answer to a [Question].
type Choice struct {
	Addr netip.Addr // zero if no address fits
	// Why says why the agent takes Addr, or else why no address fits.
	Why string
	// PassedOver are the addresses that fit as well as Addr, if only the default route has decided.
	PassedOver []netip.Addr
	// Interim is set if the agent must choose again when the host's addresses change.
	Interim bool
	// Trial is set if no address fits now, but one may prove itself.
	Trial *Trial
	// Record is what the agent remembers when it runs at Addr.
	Record Record
}

// Trial is an address that leads to the servers, but may not be meant for the cluster.
//
// A host often has a second way out, such as a VPN or a network behind NAT. If its lease is late, the route to the
// servers starts there for some seconds. Other hosts could not reach services at that address. So the agent takes it only
// after some time, only if a peer answers, and only until its own address is back.
type Trial struct {
	Addr  netip.Addr
	Peers []netip.AddrPort // empty if the agent is alone
	// Routed is set if a router lies between Addr and the peers. It may hide Addr by NAT, and they answer all the same.
	Routed bool
	// Otherwise is the address to take if no peer answers. It may be zero.
	Otherwise netip.Addr
}

// ErrTie is wrapped by the error of [Choose] if nothing speaks for one of several addresses.
var ErrTie = errors.New("the host has several addresses that fit equally well")

// Choose returns the address of an agent.
func Choose(q Question) (Choice, error) {
	own, has := q.Addrs.Find(q.Record.Own.Addr())

	// An earlier release took the address of a bridge or of lo if the lease was late.
	if has && (own.Kind == Bridge || own.Kind == OnLoopback) && q.Record.Link == "" {
		q.Record = Record{Templates: q.Record.Templates}
		has = false
	}

	switch {
	case has && q.allows(own):
		return q.keep(own), nil
	case q.Record.Own.IsValid():
		return newSurvey(q).replace(), nil
	}
	return newSurvey(q).first()
}

// keep returns the choice of a host that has the agent's address.
func (q Question) keep(own Addr) Choice {
	kept := q.take(own, "the agent had it before")
	if !q.Record.Unproven {
		return kept
	}

	if former, back := q.Addrs.Find(q.Record.Former); back && q.allows(former) {
		return q.take(former, "the agent had it before, and it is back")
	}

	s := newSurvey(q)
	if lead, found := s.leading(); found && lead.Kind == Ordinary && s.hasPeerOn(lead) && !s.hasPeerOn(own) {
		return q.take(lead, "it is in the subnet of the servers")
	}

	// A router's IPv6 often comes before the lease of DHCP.
	if best := s.best(); s.isAlone() && own.IP().Is6() && best[0].Link == own.Link && s.compare(best[0], own) < 0 {
		return q.take(best[0], "it is the best of this host's addresses")
	}
	return kept
}

// unproven marks a choice that holds for good only from the next start on. Until then the agent corrects it.
//
// Addresses come one after the other while a host boots. keepalived's may come before the host's own, and that of a
// network behind NAT before that of the servers' network.
func (c Choice) unproven(former netip.Addr) Choice {
	c.Interim = true
	c.Record.Unproven = true
	c.Record.Former = former
	return c
}

// allows reports whether an agent may use an address at all.
func (q Question) allows(a Addr) bool {
	if a.Kind == Tentative || !a.IP().IsGlobalUnicast() {
		return false
	}
	return q.Public || IsPrivate(a.IP())
}

// take returns the choice of an address that the agent keeps.
func (q Question) take(a Addr, why string) Choice {
	return Choice{Addr: a.IP(), Why: why, Record: q.Record.At(a, q.Addrs)}
}

// borrow returns the choice of an address that the agent does not keep.
func (q Question) borrow(ip netip.Addr, why string) Choice {
	return Choice{Addr: ip, Why: why, Interim: true, Record: q.Record}
}

// none returns the choice of no address.
func (q Question) none(format string, args ...any) Choice {
	return Choice{Why: fmt.Sprintf(format, args...), Record: q.Record}
}

// first chooses the address of a new host.
func (s survey) first() (Choice, error) {
	if lead, found := s.leading(); found {
		c := s.take(lead, "it leads to the servers")
		if !s.hasPeerOn(lead) {
			c = c.unproven(netip.Addr{})
		}
		return c, nil
	}

	best := s.best()
	ordinary := len(best) > 0 && best[0].Kind == Ordinary
	switch {
	case s.isAlone():
	case !ordinary:
		return s.none("%s", s.whyNoRoute()), nil
	case len(s.peers.Addrs) > 0 && !s.hasRoute() && !s.Founds:
		return s.none("%s", s.whyNoRoute()), nil
	}

	switch {
	case len(best) == 0:
		return s.borrow(Loopback(), "the host has no other address that fits"), nil
	case !ordinary:
		return s.borrow(best[0].IP(), "the host has no better address yet"), nil
	}

	// A VPN often takes over the default route, but the other hosts are more likely on the host's own network.
	if wired := best.Where(func(a Addr) bool { return !a.Tunnel }); len(wired) > 0 {
		best = wired
	}
	if len(best) == 1 {
		return s.take(best[0], "it is the best of this host's addresses").unproven(netip.Addr{}), nil
	}

	sources := defaultSources(s.Host)
	if i := slices.IndexFunc(best, func(a Addr) bool { return slices.Contains(sources, a.IP()) }); i >= 0 {
		c := s.take(best[i], "the default route starts there").unproven(netip.Addr{})
		c.PassedOver = slices.Delete(best.IPs(), i, i+1)
		return c, nil
	}

	var tied []string
	for _, a := range best {
		tied = append(tied, a.IP().String())
	}
	err := fmt.Errorf("%w: %s", ErrTie, strings.Join(tied, ", "))
	return s.none("%v", err), err
}

const setBindAddr = "If the host has moved for good, set bind_addr"

// replace chooses the address of a host that has lost the agent's own.
func (s survey) replace() Choice {
	lost := s.Record.Own
	fresh := s.ranked(s.Addrs.Where(s.isFresh))
	lead, leads := s.leading()

	if leads && s.isFresh(lead) && (lead.Link == s.Record.Link || s.hasPeerOn(lead)) {
		return s.succeed(lead, "it leads to the servers")
	}
	if same := fresh.Where(func(a Addr) bool { return lost.Contains(a.IP()) }); len(same) > 0 {
		return s.succeed(same[0], "it is in the same subnet")
	}

	onLink := fresh.Where(func(a Addr) bool { return a.Link == s.Record.Link })
	if len(onLink) > 0 && !leads {
		return s.succeed(onLink[0], "it is on the same link")
	}

	if standIn, has := s.Addrs.Find(s.Record.StandIn); has && s.allows(standIn) {
		return s.borrow(standIn.IP(), fmt.Sprintf("it stands in while %s is gone", lost.Addr()))
	}

	// Without the addresses of peers no route can tell, and only time speaks for an address.
	if best := s.best(); len(s.peers.Addrs) == 0 && len(best) > 0 && best[0].Kind == Ordinary {
		lead = best[0]
		leads = true
	}

	gone := fmt.Sprintf("the host lacks %s, which the agent had", lost.Addr())
	if s.Addrs.Has(lost.Addr()) {
		gone = fmt.Sprintf("%s, which the agent had, %s", lost.Addr(), needsSecurity)
	}
	if !leads {
		return s.none("%s, and no other address leads to the servers. %s", gone, setBindAddr)
	}

	c := s.none("%s; %s stands in if that lasts, and other agents answer there. %s", gone, lead.IP(), setBindAddr)
	c.Trial = &Trial{Addr: lead.IP(), Peers: s.peersFrom(lead)}
	c.Trial.Routed = len(c.Trial.Peers) > 0 && !s.hasPeerOn(lead)
	if len(onLink) > 0 {
		c.Trial.Otherwise = onLink[0].IP()
	}
	return c
}

// succeed returns the choice of an address that replaces the agent's own. Only a lease is sure to be meant for this host.
func (s survey) succeed(a Addr, why string) Choice {
	lost := s.Record.Own.Addr()
	c := s.take(a, fmt.Sprintf("%s is gone, and %s", lost, why))
	if a.Leased {
		return c
	}
	return c.unproven(lost)
}

// isFresh reports whether an address may be the successor of the agent's own.
func (s survey) isFresh(a Addr) bool {
	switch {
	case !s.allows(a) || a.Kind != Ordinary:
		return false
	case a.IP().Is4() != s.Record.Own.Addr().Is4(): // the other family often comes up first
		return false
	case a.Leased:
		return true
	case slices.Contains(s.Record.Beside, a.IP()): // a floating address looks ordinary when it is the last one left
		return false
	}
	return !a.Prefix.IsSingleIP() || s.Record.Own.IsSingleIP()
}
