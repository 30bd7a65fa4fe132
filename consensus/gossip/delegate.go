package gossip

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"

	"github.com/hashicorp/memberlist"

	"muster/metrics"
)

// delegate receives memberlist's callbacks, often under its locks. No method may block, call memberlist, or keep its
// arguments.
type delegate struct{ *Pool }

// NodeMeta implements memberlist.Delegate.
func (d *delegate) NodeMeta(int) []byte {
	d.selfMu.Lock()
	defer d.selfMu.Unlock()
	data, err := d.self.encode()
	if err != nil { // cannot happen: every change is checked for encodability
		d.log.log(slog.LevelError, "cannot encode this agent's gossip metadata", "error", err)
	}
	return data
}

// NotifyMsg implements memberlist.Delegate.
func (d *delegate) NotifyMsg(msg []byte) {
	if len(msg) == 0 || len(msg) > maxMessage {
		d.reportMalformed("message", errors.New("empty, or too large"))
		return
	}
	if handled, err := d.handleAtOnce(msg); handled {
		if err != nil {
			d.reportMalformed("message", err)
		}
		return
	}
	select {
	case d.inbox <- append([]byte(nil), msg...):
	default:
		d.log.throttled("inbox", slog.LevelWarn, "gossip message dropped: the queue is full")
	}
}

// handleAtOnce handles the messages that come in bursts, which would overflow the inbox.
func (d *delegate) handleAtOnce(msg []byte) (handled bool, err error) {
	in := &decoder{rest: msg[1:]}
	switch msg[0] {
	case kindPingResult:
		m, err := decodePingResult(in)
		if err == nil {
			d.pinger.deliver(m)
		}
		return true, err
	case kindAnnouncements:
		return true, d.announcer.receive(in, true)
	}
	return false, nil
}

// GetBroadcasts implements memberlist.Delegate.
func (d *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.queue.nextPacket(overhead, limit)
}

// LocalState implements memberlist.Delegate.
func (d *delegate) LocalState(bool) []byte {
	data, err := encodeTombstones(d.members.tombstones())
	if err != nil { // cannot happen: each was decoded before, or is our own
		d.log.throttled("records", slog.LevelError, "cannot send the list of members that left", "error", err)
	}
	return d.announcer.appendAll(data)
}

// MergeRemoteState implements memberlist.Delegate.
func (d *delegate) MergeRemoteState(data []byte, _ bool) {
	in := &decoder{rest: data}
	records, err := decodeTombstones(in)
	if err != nil {
		d.reportMalformed("records", err)
		return
	}
	for _, r := range records {
		if n := (candidate{r.Name, r.Addr, r.Meta}); checkPool(d.cfg.WAN, d.cfg.Datacenter, n) != nil {
			return // they come from a cluster that NotifyMerge refuses
		}
		if r.Meta.ID == d.cfg.ID && r.Addr != d.addr {
			d.failedAddr.Store(&r.Addr)
		}
	}
	for _, c := range d.members.merge(records) {
		d.contest(c)
	}
	if err := d.announcer.receive(in, false); err != nil {
		d.reportMalformed("announcements", err)
	}
}

// contest tells a live member that its run is recorded as ended. If the member is this agent, it refutes.
func (d *delegate) contest(c departure) {
	if c.Name == d.cfg.Name {
		d.requestRefute(c.Run)
		return
	}
	d.broadcast(c, nil)
}

// NotifyJoin implements memberlist.EventDelegate.
func (d *delegate) NotifyJoin(n *memberlist.Node) { d.memberAlive(n) }

// NotifyUpdate implements memberlist.EventDelegate.
func (d *delegate) NotifyUpdate(n *memberlist.Node) { d.memberAlive(n) }

func (d *delegate) memberAlive(n *memberlist.Node) {
	c, err := parseNode(n)
	if err != nil {
		d.reportMalformed("member", err) // cannot happen: NotifyAlive accepted it
		return
	}
	if d.members.countPeers() == 0 {
		d.udp.startWaiting()
	}
	if dep, contested := d.members.markAlive(c.name, c.addr, c.meta); contested {
		d.contest(dep)
	}
	d.pushSoon()
}

// NotifyLeave implements memberlist.EventDelegate. It is called for members that left and for those that failed.
func (d *delegate) NotifyLeave(n *memberlist.Node) {
	d.members.markDead(n.Name)
	d.pushSoon()
	if d.coords != nil {
		d.coords.forget(n.Name)
	}
}

// NotifyAlive implements memberlist.AliveDelegate. It admits or refuses each member that this agent hears of.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	c, err := parseNode(n)
	if err != nil {
		return d.refuse(&refusal{reason: metrics.RefusedForeign, text: "member " + n.Name + ": " + err.Error()})
	}
	if r := checkPool(d.cfg.WAN, d.cfg.Datacenter, c); r != nil {
		return d.refuse(r)
	}
	if d.isEarlierSelf(c) {
		return errEarlierSelf
	}
	if d.members.isEvicted(c) {
		return errEvicted
	}
	for _, h := range d.members.holders(c) {
		if r := checkHolder(h, c); r != nil {
			d.members.noteContest(h.name)
			return d.refuse(r)
		}
	}
	if a := d.foreign.Load(); a != nil && a.name == c.name {
		d.foreign.CompareAndSwap(a, nil) // its configuration was corrected
	}
	return nil
}

var errEarlierSelf = errors.New("the message is about an earlier run of this agent, which is still starting")

// isEarlierSelf reports whether c is an earlier run of this agent, while memberlist does not know the current run yet.
// memberlist listens before it adds itself. A message from that gap would stick, and leave the agent dead in its own
// view, at its old address.
func (d *delegate) isEarlierSelf(c candidate) bool {
	if c.name != d.cfg.Name || c.addr == d.addr && c.meta.Run == d.selfMeta().Run {
		return false
	}
	_, introduced := d.members.selfMeta()
	return !introduced
}

// NotifyMerge implements memberlist.MergeDelegate. It decides whether a join between this agent and a peer's cluster
// may proceed. It checks name conflicts only for this agent; NotifyAlive checks those of other members.
func (d *delegate) NotifyMerge(peers []*memberlist.Node) error {
	for _, n := range peers {
		if n.State != memberlist.StateAlive && n.State != memberlist.StateSuspect {
			continue
		}
		c, err := parseNode(n)
		if err != nil {
			return d.refuse(&refusal{reason: metrics.RefusedForeign, text: "member " + n.Name + ": " + err.Error()})
		}
		if r := checkPool(d.cfg.WAN, d.cfg.Datacenter, c); r != nil {
			return d.refuse(r)
		}
		me := candidate{d.cfg.Name, d.addr, d.selfMeta()}
		if c.meta.ID == me.meta.ID && c.addr != me.addr {
			d.sameID.Store(new(c.addr))
		}
		if r := checkHolder(holder{name: c.name, id: c.meta.ID, addr: c.addr}, me); r != nil {
			return d.refuse(r)
		}
		if c.name == me.name {
			d.noteStaleAddr(c.addr)
		}
	}
	return nil
}

// NotifyConflict implements memberlist.ConflictDelegate. A live member's name appeared at another address, with the
// same ID, or NotifyAlive would have refused it. Either the agent moved, or its data directory was copied. memberlist
// accepts the new address once the old one is found dead.
func (d *delegate) NotifyConflict(existing, other *memberlist.Node) {
	a, errA := parseNode(existing)
	b, errB := parseNode(other)
	if errA != nil || errB != nil {
		d.reportMalformed("member", errors.Join(errA, errB))
		return
	}
	if a.name == d.cfg.Name {
		d.noteStaleAddr(b.addr)
	}
	if isSameAgent(a, b) {
		d.log.throttled("moved "+a.name, slog.LevelInfo, "member has another address", "member", a.name, "address", a.addr.String(), "other_address", b.addr.String())
		d.blockOldAddr(a, b)
		return
	}
	d.cfg.Metrics.Refused(metrics.RefusedName)
	d.log.throttled("conflict", slog.LevelError, "member is known at one address and speaks from another: it moved, or its data directory was copied",
		"member", a.name, "id", a.meta.ID, "address", a.addr.String(), "other_id", b.meta.ID, "other_address", b.addr.String())
}

func (p *Pool) reportMalformed(what string, err error) {
	p.cfg.Metrics.Refused(metrics.RefusedMalformed)
	p.log.throttled("malformed", slog.LevelWarn, "gossip refused: not understood", "part", what, "error", err)
}

func parseNode(n *memberlist.Node) (candidate, error) {
	m, err := decodeMeta(n.Meta)
	if err != nil {
		return candidate{}, err
	}
	addr, ok := netip.AddrFromSlice(n.Addr)
	if !ok || n.Port == 0 {
		return candidate{}, errors.New("has no address")
	}
	return candidate{n.Name, netip.AddrPortFrom(addr.Unmap(), n.Port), m}, nil
}

// maxHandlers limits the key requests that are served concurrently.
const maxHandlers = 8

// messageLoop handles the messages of other agents in order, until the pool is closed.
func (p *Pool) messageLoop() {
	slots := make(chan struct{}, maxHandlers)
	for {
		select {
		case <-p.ctx.Done():
			return
		case msg := <-p.inbox:
			if err := p.handleMessage(msg, slots); err != nil {
				p.reportMalformed("message", err)
			}
		}
	}
}

// handleMessage acts on one message. An error means that the message is malformed.
func (p *Pool) handleMessage(msg []byte, slots chan struct{}) error {
	d := &decoder{rest: msg[1:]}
	switch msg[0] {
	case kindDeparture, kindFailure:
		m, err := decodeDeparture(d)
		if err != nil {
			return err
		}
		if m.Failed = msg[0] == kindFailure; m.Name == p.cfg.Name {
			if m.ID == p.cfg.ID {
				p.requestRefute(m.Run)
			}
		} else if m.Failed && p.members.applyFailure(m) || !m.Failed && p.members.applyDeparture(m) {
			p.broadcast(m, nil)
		}
	case kindKeyRequest:
		m, err := decodeKeyRequest(d)
		if err != nil {
			return err
		}
		select {
		case slots <- struct{}{}:
			p.launch(func() { defer func() { <-slots }(); p.keyManager.serve(m) })
		default:
			p.log.throttled("keys", slog.LevelWarn, "key request dropped: too many are being served", "member", m.From)
		}
	case kindKeyReply:
		m, err := decodeKeyReply(d)
		if err != nil {
			return err
		}
		p.keyManager.deliver(m)
	case kindPingRequest:
		m, err := decodePingRequest(d)
		if err != nil {
			return err
		}
		p.pinger.serve(m)
	default:
		return fmt.Errorf("kind %d is unknown", msg[0])
	}
	return nil
}
