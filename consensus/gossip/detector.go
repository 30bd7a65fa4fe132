package gossip

import (
	"cmp"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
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

const (
	// watchInterval is the time between two pings of a server to the members that it watches.
	watchInterval = 500 * time.Millisecond
	// watchCostPerMember limits the work: with more than 250 watched members, the interval is this much per member.
	watchCostPerMember = 2 * time.Millisecond
)

// watchLoop pings the members that this server watches. A broken connection reveals a process that exited, but a hung
// process or an unplugged host keeps its connections open.
//
// Servers form a ring. Each watches the next one, or the next two among five, so that two that fail together are both
// noticed. They need pings only while raft does not hear from them; see [memberTable.pingTargets]. A client is watched
// by the server whose feed it follows. Older clients do not say which that is, so the servers divide them up.
func (p *Pool) watchLoop() {
	met := map[string]uint64{} // the last run of each member that was pinged for its coordinate
	var raft RaftContact
	for pause := watchInterval; wait.Sleep(p.ctx, pause) == nil; {
		now := time.Now()
		raft = p.raftContact(raft, now)
		targets := p.members.pingTargets(raft, now)
		if m, found := p.members.nextUnpinged(met); found && p.coords != nil {
			p.launch(func() { p.ping(m) })
		}
		for _, w := range targets {
			p.probe(w.Member, w.silent)
		}
		pause = max(watchInterval, time.Duration(len(targets))*watchCostPerMember)
	}
}

// Probe pings a member in the background, and suspects it if it does not answer.
func (p *Pool) Visit(name string) {
	if m, _, known := p.members.find(name); known && m.Status == Alive && !m.Remembered {
		p.probe(m, 0)
	}
}

// probe is Probe for a member that has already been silent for some time.
func (p *Pool) probe(m Member, silent time.Duration) {
	p.launch(func() {
		if !p.pingWithin(m, suspectPingInterval) {
			p.suspect(m.Name, silent+suspectPingInterval, 0) // no need to keep watching: the next probe comes soon
		}
	})
}

// watchList returns the members that this server watches.
func (b *memberTable) watchList() []Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	var servers, rest []Member
	for _, e := range b.byName {
		switch {
		case e.Status != Alive || e.Remembered:
		case e.Server && e.Level >= pingRequestLevel:
			servers = append(servers, e.Member)
		case e.Level < pingRequestLevel:
			rest = append(rest, e.Member)
		}
	}
	byName := func(x, y Member) int { return cmp.Compare(x.Name, y.Name) }
	slices.SortFunc(servers, byName)
	slices.SortFunc(rest, byName)
	own := slices.IndexFunc(servers, func(m Member) bool { return m.Name == b.self })
	if own < 0 {
		return nil
	}
	var targets []Member
	for i := range min(len(servers)-1, max(1, (len(servers)-1)/2)) { // as many as may fail without loss of quorum
		targets = append(targets, servers[(own+1+i)%len(servers)])
	}
	for i := own; i < len(rest); i += len(servers) {
		targets = append(targets, rest[i])
	}
	return targets
}

// nextUnpinged returns a live member whose current run is not in pinged, and adds it there. Coordinates come from
// pings, and memberlist's probes would take hours to reach thousands of members.
func (b *memberTable) nextUnpinged(met map[string]uint64) (Member, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for name := range met {
		if b.byName[name] == nil {
			delete(met, name)
		}
	}
	for name, e := range b.byName {
		if e.alive && !e.Remembered && name != b.self && met[name] != e.Run {
			met[name] = e.Run
			return e.Member, true
		}
	}
	return Member{}, false
}

// witnesses returns the live members that support ping requests, servers first, without the suspect and this agent.
func (b *memberTable) witnesses(suspect string) []Member {
	list := slices.DeleteFunc(b.alivePeers(), func(m Member) bool {
		return m.Name == suspect || m.Status != Alive || m.Level < pingRequestLevel
	})
	slices.SortStableFunc(list, func(x, y Member) int { return cmp.Compare(boolToNumber(y.Server), boolToNumber(x.Server)) })
	return list
}

// RaftContact is what raft knows about the liveness of the other servers.
type RaftContact struct {
	Leads bool                 // the leader hears from all other servers; they hear only from the leader
	Heard map[string]time.Time // by server ID
}

// contactFresh is how long after a raft heartbeat a server needs no ping. All releases send at least four heartbeats a
// second.
const contactFresh = 400 * time.Millisecond

// contactMemory is how long the time of a server's last heartbeat is remembered.
const contactMemory = 2 * time.Second

// pingTarget is a member to ping, and how long it is known to have been silent.
type pingTarget struct {
	Member
	silent time.Duration
}

// pingTargets returns the members to ping now. Between servers, raft's heartbeats replace pings: the leader watches all
// followers, and they watch the leader. Servers ping each other only while there is no leader.
func (b *memberTable) pingTargets(c RaftContact, now time.Time) (targets []pingTarget) {
	supported := func(m Member) bool { return m.Server && m.Level >= pingRequestLevel }
	fresh := func(m Member) bool { return now.Sub(c.Heard[m.ID]) < contactFresh }
	list, servers := b.watchList(), slices.DeleteFunc(b.alivePeers(), func(m Member) bool { return !supported(m) })
	if c.Leads || slices.ContainsFunc(servers, fresh) {
		list = slices.DeleteFunc(list, supported)
	}
	if c.Leads {
		list = append(list, servers...)
	}
	for _, m := range list {
		w := pingTarget{Member: m}
		if at, heard := c.Heard[m.ID]; heard {
			w.silent = now.Sub(at)
		}
		if !supported(m) || !fresh(m) {
			targets = append(targets, w)
		}
	}
	return targets
}

// raftContact returns raft's current contacts, plus recent ones from before. Raft soon forgets a leader that it has
// lost.
func (p *Pool) raftContact(before RaftContact, now time.Time) RaftContact {
	if p.cfg.Contact == nil {
		return RaftContact{}
	}
	c := p.cfg.Contact()
	heard := maps.Clone(before.Heard)
	maps.DeleteFunc(heard, func(_ string, at time.Time) bool { return now.Sub(at) > contactMemory })
	if heard == nil {
		return c
	}
	maps.Copy(heard, c.Heard)
	c.Heard = heard
	return c
}
