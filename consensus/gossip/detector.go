package gossip

import (
	"cmp"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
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
	suspectPingInterval = 100 * time.Millisecond
	// probeTimeout is how long a watched member has to answer a ping before it is suspected.
	probeTimeout = 150 * time.Millisecond
	// witnessTimeout is how much longer this agent waits if no witness has answered by then.
	witnessTimeout = time.Second
	// suspectWatchTime is how long a suspect that answers is still watched. An agent that shuts down closes its
	// connections before it exits.
	suspectWatchTime = 10 * time.Second
	// witnesses is how many other members are asked to ping a suspect.
	witnesses = 3
)

// detector finds failed members faster than memberlist's probes do. It examines the members that a server suspects,
// and serves as a witness for other agents.
type detector struct {
	*core
	declareDead func(Member)

	suspectsMu  sync.Mutex
	suspectRuns map[string]uint64     // the run of each member that is being examined
	suspicions  map[uint64]*suspicion // by the ID of their ping requests
}

func newDetector(c *core, declareDead func(Member)) *detector {
	return &detector{core: c, declareDead: declareDead, suspectRuns: map[string]uint64{}, suspicions: map[uint64]*suspicion{}}
}

// suspicion holds the results of the attempts to reach a suspect.
type suspicion struct {
	reached     chan struct{} // this agent or a witness reached it
	unreachable chan struct{} // a witness failed to reach it
}

// Suspect checks immediately whether a member is alive. Call it when something other than gossip suggests a failure,
// such as a lost connection. silent is how long the member has not answered there. memberlist's probes would notice
// much later.
func (p *Pool) Suspect(name string, silent time.Duration) {
	p.detector.suspect(name, silent, suspectWatchTime)
}

// suspect checks a member in the background. If the member answers, it is checked repeatedly for the duration of watch.
func (d *detector) suspect(name string, silent, watch time.Duration) {
	m, _, known := d.members.find(name)
	if !known || m.Status != Alive || m.Remembered || name == d.cfg.Name {
		return
	}
	s := &suspicion{reached: make(chan struct{}, 1), unreachable: make(chan struct{}, 1)}
	id := rand.Uint64()
	d.suspectsMu.Lock()
	defer d.suspectsMu.Unlock()
	if d.suspectRuns[name] == m.Run { // compare runs: announcing its last failure can take until after the next one
		return
	}
	if !d.launch(func() {
		for end := time.Now().Add(watch); d.sameRunAlive(m); silent = 0 {
			if d.examine(s, id, m, max(d.timeout()-silent, minSuspicionTimeout)) {
				d.declareDead(m)
				break
			}
			if time.Now().After(end) || wait.Sleep(d.ctx, watchInterval) != nil {
				break
			}
		}
		d.suspectsMu.Lock()
		defer d.suspectsMu.Unlock()
		if d.suspectRuns[name] == m.Run {
			delete(d.suspectRuns, name)
		}
		delete(d.suspicions, id)
	}) {
		return
	}
	d.suspectRuns[name], d.suspicions[id] = m.Run, s
}

// examine pings a member until it answers or the timeout passes, and reports whether it has failed. This agent may be
// the one that is cut off, so a witness must confirm the failure, if there are any.
func (d *detector) examine(s *suspicion, id uint64, m Member, timeout time.Duration) (failed bool) {
	select {
	case <-s.reached: // discard the answer to an earlier request
	default:
	}
	deadline := time.NewTimer(timeout)
	defer deadline.Stop()
	tick := time.NewTicker(suspectPingInterval)
	defer tick.Stop()
	asked, confirmed, expired := -1, false, false
	for !expired || !confirmed && asked != 0 {
		d.launch(func() {
			if d.ping(m) {
				signal(s.reached)
			}
		})
		d.askDirectly(id, m)
		select {
		case <-d.ctx.Done():
			return false
		case <-s.reached:
			return false
		case <-s.unreachable:
			confirmed = true
		case <-deadline.C:
			if expired {
				return false // no witness answers, so this agent may be cut off
			}
			expired = true
			deadline.Reset(witnessTimeout)
		case <-tick.C:
		}
		if asked < 0 { // the first ping was not answered
			asked = d.askWitnesses(id, m)
		}
	}
	return true
}

// timeout is suspicionTimeout, scaled up if suspicion_mult is above its default.
func (d *detector) timeout() time.Duration {
	defaults := LANTiming()
	if d.cfg.WAN {
		defaults = WANTiming()
	}
	return suspicionTimeout * time.Duration(max(d.cfg.Timing.SuspicionMult, defaults.SuspicionMult)) / time.Duration(defaults.SuspicionMult)
}

// sameRunAlive reports whether a member is still considered alive, and has not restarted.
func (d *detector) sameRunAlive(m Member) bool {
	now, _, known := d.members.find(m.Name)
	return known && now.Status == Alive && now.Run == m.Run
}

// askDirectly sends a ping request to the suspect itself. Unlike the ack of a ping, the reply counts however late it
// arrives.
func (d *detector) askDirectly(id uint64, m Member) {
	if list := d.running(); list != nil && m.Level >= pingRequestLevel {
		q := pingRequest{ID: id, From: d.cfg.Name, At: d.addr, Name: m.Name}
		_ = list.SendBestEffort(toNode(m), q.encode()) // a failure shows as a missing reply
	}
}

// pingWithin reports whether a member answers a ping within the timeout.
func (d *detector) pingWithin(m Member, timeout time.Duration) bool {
	reached := make(chan bool, 1)
	d.launch(func() { reached <- d.ping(m) })
	deadline := time.NewTimer(timeout)
	defer deadline.Stop()
	select {
	case ok := <-reached:
		return ok
	case <-deadline.C:
	case <-d.ctx.Done():
	}
	return false
}

// askWitnesses asks some members, servers first, to ping a suspect. It returns how many it asked.
func (d *detector) askWitnesses(id uint64, m Member) (asked int) {
	list := d.running()
	if list == nil {
		return 0
	}
	q := pingRequest{ID: id, From: d.cfg.Name, At: d.addr, Name: m.Name}
	for _, w := range d.members.witnesses(m.Name) {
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
func (d *detector) servePingRequest(q pingRequest) {
	m, _, known := d.members.find(q.Name)
	reached := q.Name == d.cfg.Name || known && d.ping(m)
	list := d.running()
	if list == nil {
		return
	}
	requester := Member{Name: q.From, Addr: q.At.Addr(), Port: q.At.Port()}
	if err := list.SendBestEffort(toNode(requester), pingResult{ID: q.ID, Reached: reached}.encode()); err != nil {
		d.log.throttled("ping result", slog.LevelDebug, "cannot send the result of a ping", "member", q.From, "error", err)
	}
}

// handlePingResult passes a result to the suspicion that asked for it.
func (d *detector) handlePingResult(result pingResult) {
	d.suspectsMu.Lock()
	s := d.suspicions[result.ID]
	d.suspectsMu.Unlock()
	switch {
	case s == nil: // the suspicion has ended
	case result.Reached:
		signal(s.reached)
	default:
		signal(s.unreachable)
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
func (d *detector) watchLoop() {
	pinged := map[string]uint64{} // the last run of each member that was pinged for its coordinate
	var raft RaftContact
	for pause := watchInterval; wait.Sleep(d.ctx, pause) == nil; {
		now := time.Now()
		raft = d.raftContact(raft, now)
		targets := d.members.pingTargets(raft, now)
		if m, found := d.members.nextUnpinged(pinged); found && !d.cfg.NoCoordinates {
			d.launch(func() { d.ping(m) })
		}
		for _, w := range targets {
			d.probe(w.Member, w.silent)
		}
		pause = max(watchInterval, time.Duration(len(targets))*watchCostPerMember)
	}
}

// Probe pings a member in the background, and suspects it if it does not answer.
func (p *Pool) Probe(name string) {
	if m, _, known := p.members.find(name); known && m.Status == Alive && !m.Remembered {
		p.detector.probe(m, 0)
	}
}

// probe is Probe for a member that has already been silent for some time.
func (d *detector) probe(m Member, silent time.Duration) {
	d.launch(func() {
		if !d.pingWithin(m, probeTimeout) {
			d.suspect(m.Name, silent+probeTimeout, 0) // no need to keep watching: the next probe comes soon
		}
	})
}

// watchList returns the members that this server watches.
func (t *memberTable) watchList() []Member {
	t.mu.Lock()
	defer t.mu.Unlock()
	var servers, rest []Member
	for _, e := range t.byName {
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
	own := slices.IndexFunc(servers, func(m Member) bool { return m.Name == t.self })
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
func (t *memberTable) nextUnpinged(pinged map[string]uint64) (Member, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name := range pinged {
		if t.byName[name] == nil {
			delete(pinged, name)
		}
	}
	for name, e := range t.byName {
		if e.alive && !e.Remembered && name != t.self && pinged[name] != e.Run {
			pinged[name] = e.Run
			return e.Member, true
		}
	}
	return Member{}, false
}

// witnesses returns the live members that support ping requests, servers first, without the suspect and this agent.
func (t *memberTable) witnesses(suspect string) []Member {
	list := slices.DeleteFunc(t.alivePeers(), func(m Member) bool {
		return m.Name == suspect || m.Status != Alive || m.Level < pingRequestLevel
	})
	slices.SortStableFunc(list, func(x, y Member) int { return cmp.Compare(boolToNumber(y.Server), boolToNumber(x.Server)) })
	return list
}

// RaftContact is what raft knows about the liveness of the other servers.
type RaftContact struct {
	IsLeader bool                 // the leader hears from all other servers; they hear only from the leader
	Heard    map[string]time.Time // by server ID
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
func (t *memberTable) pingTargets(c RaftContact, now time.Time) (targets []pingTarget) {
	supported := func(m Member) bool { return m.Server && m.Level >= pingRequestLevel }
	fresh := func(m Member) bool { return now.Sub(c.Heard[m.ID]) < contactFresh }
	list, servers := t.watchList(), slices.DeleteFunc(t.alivePeers(), func(m Member) bool { return !supported(m) })
	if c.IsLeader || slices.ContainsFunc(servers, fresh) {
		list = slices.DeleteFunc(list, supported)
	}
	if c.IsLeader {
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
func (d *detector) raftContact(before RaftContact, now time.Time) RaftContact {
	if d.cfg.RaftContact == nil {
		return RaftContact{}
	}
	c := d.cfg.RaftContact()
	heard := maps.Clone(before.Heard)
	maps.DeleteFunc(heard, func(_ string, at time.Time) bool { return now.Sub(at) > contactMemory })
	if heard == nil {
		return c
	}
	maps.Copy(heard, c.Heard)
	c.Heard = heard
	return c
}
