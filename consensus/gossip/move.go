package gossip

import (
	"errors"
	"io"
	"log"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// maxVacated bounds how often an agent takes back its old address after a start. If others still have it then,
	// somebody else is there: the data directory was copied.
	maxVacated = 5
	// vacateWait bounds how long the word of it may take.
	vacateWait = 2 * time.Second
)

// displace takes note of where another agent thinks that this one is.
func (p *Pool) displace(at netip.AddrPort) {
	if at != p.at {
		p.displaced.Store(&at)
		notify(p.stirred)
	}
}

// vacate has the others forget an address that this agent had before it started again. memberlist takes a new
// address for a member only once the old one is found dead. Where the old one still leads here, as
// behind a NAT or with several interfaces, that never happens. So the agent leaves from there: as a second
// memberlist, which speaks through the same sockets and hears nothing. Then it meets the others, and hears from those
// who still have the old address.
func (p *Pool) vacate(old netip.AddrPort, others []Member) error {
	var addresses []string
	for _, m := range others {
		addresses = append(addresses, netip.AddrPortFrom(m.Addr, m.Port).String())
	}
	if err := p.leaveFor(p.cfg.Name, old, &delegate{p}, addresses); err != nil {
		return err
	}
	p.displaced.Store(nil)
	_, err := p.Join(p.ctx, addresses)
	return err
}

// leaveFor has a name leave the pool from an address, by way of members at some others.
func (p *Pool) leaveFor(name string, at netip.AddrPort, of memberlist.Delegate, by []string) error {
	c := p.settings(&errand{Transport: p.net, from: at})
	c.Name, c.Delegate = name, of
	c.AdvertiseAddr, c.AdvertisePort = advertised(at), int(at.Port())
	c.Events, c.Merge, c.Conflict, c.Ping = nil, nil, nil, nil
	c.Logger = log.New(io.Discard, "", 0) // it would warn of every member that it ignores
	c.Alive = &narrow{name: name, by: by}
	c.ProbeInterval, c.PushPullInterval, c.GossipInterval = time.Hour, 0, 10*time.Millisecond
	list, err := memberlist.Create(c)
	if err != nil {
		return err
	}
	defer func() { _ = list.Shutdown() }() // which has nothing to close
	if _, err := list.Join(by); err != nil {
		return err
	}
	return list.Leave(vacateWait)
}

// narrow knows itself and some members by their addresses. Who knows a whole pool would first tell of each member, and
// then that it leaves: among 1,000 that takes a second.
type narrow struct {
	name string
	by   []string
}

var errNarrow = errors.New("not needed to announce the departure")

// NotifyAlive implements memberlist.AliveDelegate.
func (d *narrow) NotifyAlive(n *memberlist.Node) error {
	if n.Name == d.name || slices.Contains(d.by, n.Address()) {
		return nil
	}
	return errNarrow
}

// errand is a transport for one who only speaks.
type errand struct {
	Transport
	from netip.AddrPort
}

// FinalAdvertiseAddr implements Transport.
func (e *errand) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return e.from.Addr().AsSlice(), int(e.from.Port()), nil
}

// PacketCh implements Transport.
func (e *errand) PacketCh() <-chan *Packet { return nil }

// StreamCh implements Transport.
func (e *errand) StreamCh() <-chan net.Conn { return nil }

// Shutdown implements Transport: the sockets are the pool's.
func (e *errand) Shutdown() error { return nil }
