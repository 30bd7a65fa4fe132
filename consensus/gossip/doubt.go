package gossip

import (
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"muster/catalog/pkg/wait"
)

const (
	// suspicionTimeout is how long a suspect has to answer with the default suspicion_mult. An agent that only restarts
	// is back by then.
	suspicionTimeout = 1100 * time.Millisecond
	// minSuspicionTimeout is the least time that a suspect gets, even if it was silent before.
	minSuspicionTimeout = 400 * time.Millisecond
	// suspectPingInterval is the time between two pings to a suspect.
	suspectPingInterval = 150 * time.Millisecond
	// witnessTimeout is how much longer this agent waits if no witness has answered by then.
	witnessTimeout = time.Second
	// suspectWatchTime is how long a suspect that answers is still watched. An agent that shuts down closes its
	// connections before it exits.
	suspectWatchTime = 10 * time.Second
	// witnesses is how many other members are asked to ping a suspect.
	witnesses = 3
)

// suspicion holds the results of the attempts to reach a suspect.
type suspicion struct {
	reached     chan struct{} // this agent or a witness reached it
	unreachable chan struct{} // a witness failed to reach it
}

// Suspect checks immediately whether a member is alive. Call it when something other than gossip suggests a failure,
// such as a lost connection. silent is how long the member has not answered there. memberlist's probes would notice
// much later.
func (p *Pool) Doubt(name string, silent time.Duration) { p.suspect(name, silent, suspectWatchTime) }

// suspect checks a member in the background. If the member answers, it is checked repeatedly for the duration of watch.
func (p *Pool) suspect(name string, silent, after time.Duration) {
	m, _, known := p.members.find(name)
	if !known || m.Status != Alive || m.Remembered || name == p.cfg.Name {
		return
	}
	d := &suspicion{reached: make(chan struct{}, 1), unreachable: make(chan struct{}, 1)}
	id := rand.Uint64()
	p.doubtsMu.Lock()
	defer p.doubtsMu.Unlock()
	if p.doubted[name] == m.Run { // compare runs: announcing its last failure can take until after the next one
		return
	}
	if !p.launch(func() {
		for end := time.Now().Add(after); p.sameRunAlive(m); silent = 0 {
			if p.examine(d, id, m, max(p.timeout()-silent, minSuspicionTimeout)) {
				p.declareDead(m)
				break
			}
			if time.Now().After(end) || wait.Sleep(p.ctx, watchInterval) != nil {
				break
			}
		}
		p.doubtsMu.Lock()
		defer p.doubtsMu.Unlock()
		if p.doubted[name] == m.Run {
			delete(p.doubted, name)
		}
		delete(p.doubts, id)
	}) {
		return
	}
	p.doubted[name], p.doubts[id] = m.Run, d
}

// examine pings a member until it answers or the timeout passes, and reports whether it has failed. This agent may be
// the one that is cut off, so a witness must confirm the failure, if there are any.
func (p *Pool) examine(d *suspicion, id uint64, m Member, within time.Duration) (failed bool) {
	select {
	case <-d.reached: // discard the answer to an earlier request
	default:
	}
	over := time.NewTimer(within)
	defer over.Stop()
	again := time.NewTicker(suspectPingInterval)
	defer again.Stop()
	asked, confirmed, due := -1, false, false
	for !due || !confirmed && asked != 0 {
		p.launch(func() {
			if p.ping(m) {
				signal(d.reached)
			}
		})
		p.askDirectly(id, m)
		select {
		case <-p.ctx.Done():
			return false
		case <-d.reached:
			return false
		case <-d.unreachable:
			confirmed = true
		case <-over.C:
			if due {
				return false // no witness answers, so this agent may be cut off
			}
			due = true
			over.Reset(witnessTimeout)
		case <-again.C:
		}
		if asked < 0 { // the first ping was not answered
			asked = p.askWitnesses(id, m)
		}
	}
	return true
}

// timeout is suspicionTimeout, scaled up if suspicion_mult is above its default.
func (p *Pool) timeout() time.Duration {
	defaults := LANTiming()
	if p.cfg.WAN {
		defaults = WANTiming()
	}
	return suspicionTimeout * time.Duration(max(p.cfg.Timing.SuspicionMult, defaults.SuspicionMult)) / time.Duration(defaults.SuspicionMult)
}

// sameRunAlive reports whether a member is still considered alive, and has not restarted.
func (p *Pool) sameRunAlive(m Member) bool {
	now, _, known := p.members.find(m.Name)
	return known && now.Status == Alive && now.Run == m.Run
}

// askDirectly sends a ping request to the suspect itself. Unlike the ack of a ping, the reply counts however late it
// arrives.
func (p *Pool) askDirectly(id uint64, m Member) {
	if list := p.running(); list != nil && m.Level >= pingRequestLevel {
		q := pingRequest{ID: id, From: p.cfg.Name, At: p.addr, Name: m.Name}
		_ = list.SendBestEffort(toNode(m), q.encode()) // a failure shows as a missing reply
	}
}

// pingWithin reports whether a member answers a ping within the timeout.
func (p *Pool) pingWithin(m Member, within time.Duration) bool {
	reached := make(chan bool, 1)
	p.launch(func() { reached <- p.ping(m) })
	late := time.NewTimer(within)
	defer late.Stop()
	select {
	case ok := <-reached:
		return ok
	case <-late.C:
	case <-p.ctx.Done():
	}
	return false
}

// ping pings a member once and reports whether it answered.
func (p *Pool) ping(m Member) bool {
	list := p.running()
	if list == nil {
		return false
	}
	_, err := list.Ping(m.Name, net.UDPAddrFromAddrPort(netip.AddrPortFrom(m.Addr, m.Port)))
	return err == nil
}

// askWitnesses asks some members, servers first, to ping a suspect. It returns how many it asked.
func (p *Pool) askWitnesses(id uint64, m Member) (asked int) {
	list := p.running()
	if list == nil {
		return 0
	}
	q := pingRequest{ID: id, From: p.cfg.Name, At: p.addr, Name: m.Name}
	for _, w := range p.members.witnesses(m.Name) {
		if asked == witnesses {
			break
		}
		if list.SendBestEffort(toNode(w), q.encode()) == nil {
			asked++
		}
	}
	return asked
}

// servePingRequest pings a member for another agent and sends back the result.
func (p *Pool) servePingRequest(q pingRequest) {
	m, _, known := p.members.find(q.Name)
	reached := q.Name == p.cfg.Name || known && p.ping(m)
	list := p.running()
	if list == nil {
		return
	}
	asker := Member{Name: q.From, Addr: q.At.Addr(), Port: q.At.Port()}
	if err := list.SendBestEffort(toNode(asker), pingResult{ID: q.ID, Reached: reached}.encode()); err != nil {
		p.log.throttled("ping result", slog.LevelDebug, "cannot send the result of a ping", "member", q.From, "error", err)
	}
}

// handlePingResult passes a result to the suspicion that asked for it.
func (p *Pool) handlePingResult(t pingResult) {
	p.doubtsMu.Lock()
	d := p.doubts[t.ID]
	p.doubtsMu.Unlock()
	switch {
	case d == nil: // the suspicion has ended
	case t.Reached:
		signal(d.reached)
	default:
		signal(d.unreachable)
	}
}

// declareDead makes all agents, including older releases, consider a member dead. memberlist accepts that only from the
// member itself, so this agent leaves in its name. A live member refutes it, as it would a suspicion.
func (p *Pool) declareDead(m Member) {
	advertise, known := p.members.metaOf(m.Name)
	if !known || advertise.Run != m.Run || !p.sameRunAlive(m) {
		return // it restarted, or others declared it dead first and would see it alive for a moment
	}
	data, err := advertise.encode()
	if err == nil {
		err = p.leaveAs(m.Name, netip.AddrPortFrom(m.Addr, m.Port), deadMemberDelegate{&delegate{p}, data}, []string{p.addr.String()})
	}
	if err != nil && p.ctx.Err() == nil {
		p.log.throttled("declare dead", slog.LevelWarn, "cannot announce the failure of a member; other agents will detect it later", "member", m.Name, "error", err)
	}
}

// deadMemberDelegate returns the failed member's last metadata.
type deadMemberDelegate struct {
	*delegate
	meta []byte
}

// NodeMeta implements memberlist.Delegate.
func (d deadMemberDelegate) NodeMeta(int) []byte { return d.meta }

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default: // a signal is pending already
	}
}
