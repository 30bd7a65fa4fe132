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
	// maxVacates limits how often an agent vacates its old address after a start. If others still report the address
	// then, another agent runs there with a copy of the data directory.
	maxVacates = 5
	// proxyLeaveTimeout limits how long leaveAs waits for its broadcast.
	proxyLeaveTimeout = 2 * time.Second
)

// noteStaleAddr records the address that another member has for this agent, if it is not the current one.
func (p *Pool) noteStaleAddr(at netip.AddrPort) {
	if at != p.addr {
		p.staleAddr.Store(&at)
		signal(p.staleAddrSet)
	}
}

// vacate makes the other members forget the address that this agent had before its restart. memberlist accepts a new
// address only after the old one is found dead. That never happens if the old one still leads here, as behind a NAT or
// with several interfaces. So the agent leaves from the old address, and then joins again to learn who still has it.
func (p *Pool) vacate(old netip.AddrPort, others []Member) error {
	var addresses []string
	for _, m := range others {
		addresses = append(addresses, netip.AddrPortFrom(m.Addr, m.Port).String())
	}
	if err := p.leaveAs(p.cfg.Name, old, &delegate{p}, addresses); err != nil {
		return err
	}
	p.staleAddr.Store(nil)
	_, err := p.Join(p.ctx, addresses)
	return err
}

// leaveAs announces that the member with a name and address leaves. It runs a second memberlist that sends through the
// pool's sockets and receives no packets. That one joins the members at the addresses via, and then leaves.
func (p *Pool) leaveAs(name string, at netip.AddrPort, of memberlist.Delegate, by []string) error {
	c := p.memberlistConfig(&sendOnlyTransport{Transport: p.transport, from: at})
	c.Name, c.Delegate = name, of
	c.AdvertiseAddr, c.AdvertisePort = advertised(at), int(at.Port())
	c.Events, c.Merge, c.Conflict, c.Ping = nil, nil, nil, nil
	c.Logger = log.New(io.Discard, "", 0) // it would warn of every member that it ignores
	c.Alive = &memberFilter{name: name, via: by}
	c.ProbeInterval, c.PushPullInterval, c.GossipInterval = time.Hour, 0, 10*time.Millisecond
	list, err := memberlist.Create(c)
	if err != nil {
		return err
	}
	defer func() { _ = list.Shutdown() }() // it owns no sockets
	if _, err := list.Join(by); err != nil {
		return err
	}
	return list.Leave(proxyLeaveTimeout)
}

// memberFilter limits the memberlist of leaveAs to itself and the members at a few addresses. Otherwise it would first
// broadcast every member that it learns, which takes a second for 1,000 members.
type memberFilter struct {
	name string
	via  []string
}

var errFiltered = errors.New("not needed to announce the departure")

// NotifyAlive implements memberlist.AliveDelegate.
func (d *memberFilter) NotifyAlive(n *memberlist.Node) error {
	if n.Name == d.name || slices.Contains(d.via, n.Address()) {
		return nil
	}
	return errFiltered
}

// sendOnlyTransport is a Transport that receives nothing and advertises another address.
type sendOnlyTransport struct {
	Transport
	from netip.AddrPort
}

// FinalAdvertiseAddr implements Transport.
func (e *sendOnlyTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return e.from.Addr().AsSlice(), int(e.from.Port()), nil
}

// PacketCh implements Transport.
func (e *sendOnlyTransport) PacketCh() <-chan *Packet { return nil }

// StreamCh implements Transport.
func (e *sendOnlyTransport) StreamCh() <-chan net.Conn { return nil }

// Shutdown implements Transport. It does nothing, because the pool owns the sockets.
func (e *sendOnlyTransport) Shutdown() error { return nil }
