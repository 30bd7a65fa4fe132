package model

import (
	"slices"
	"time"
)

// Host is the configuration of an agent, as far as it affects answers.
type Host struct {
	Label, Node, Datacenter, Address string
	Server                           bool
	Tokenless                        bool // the servers may refuse to register it
	CopiesPods                       bool
	Enrolments                       int // how often it has enrolled
	Settings
}

// Settings are the keys of an agent that a reload changes.
type Settings struct {
	Zone        string `json:",omitempty"`
	Rack        string `json:",omitempty"` // in node_meta
	PreferLocal bool   `json:",omitempty"`
	OnlyPassing bool   `json:",omitempty"`
	Limit       int    `json:",omitempty"` // a_record_limit
	Record      string `json:",omitempty"` // the address of the configured record www

	PreferReachable bool `json:",omitempty"`

	// The model sets these for one question.
	asker  struct{ Node, Datacenter string }
	inZone bool // the records are those of a zone transfer
}

func (h Host) nodeRow() NodeRow { return NodeRow{h.Node, h.Address, h.Zone, h.Rack} }

type host struct {
	Host
	*node
	started   time.Time     // zero while the agent does not run
	startTime time.Duration // how long it takes to become current
	current   bool          // it has all changes that the model has expired
	witnessed []period      // when it was a current server, since it last lost its data
	vanished  time.Time     // when its host last lost power
	powerless bool          // it has not started since then
}

type period struct{ from, to time.Time }

// advance expires the facts of a host, given that changes have been able to spread since from.
func (h *host) advance(from time.Time) {
	h.up.expire(from)
	if !h.current && !h.started.IsZero() && time.Since(later(from, h.started)) >= h.startTime {
		h.current = true
		if h.Server {
			h.witnessed = append(h.witnessed, period{from: time.Now()})
		}
	}
	if h.row.is(latest, NodeRow{}) { // the servers remove it
		h.row.expire(from)
	}
	if h.current { // an agent's changes spread only while it runs
		for _, f := range h.facts() {
			f.expire(from)
		}
	}
}

// fallBehind says that the agent must catch up.
func (h *host) fallBehind() {
	if last := len(h.witnessed) - 1; h.current && h.Server && last >= 0 {
		h.witnessed[last].to = time.Now()
	}
	h.current = false
}

// Current reports whether a running agent has had the chance to catch up since it started.
func (w *World) Current(label string) bool { return w.hosts[label].current }

// AllCurrent reports whether every running agent is current. A request that one agent forwards can reach any server.
func (w *World) AllCurrent() bool {
	for _, h := range w.hosts {
		if !h.started.IsZero() && !h.current {
			return false
		}
	}
	return true
}

// viewOf returns how old an agent's copy of a datacenter may be.
func (w *World) viewOf(agent, dc string) view {
	h := w.hosts[agent]
	if !h.current || dc != h.Datacenter && !w.AllCurrent() {
		return stale
	}
	return current
}

// MayFail reports whether an agent may lack a copy of a datacenter, and answer SERVFAIL.
func (w *World) MayFail(agent, dc string) bool { return w.viewOf(agent, dc) == stale }

// Started says that an agent runs. Call Registered next.
func (w *World) Started(config Host) {
	if w.cutOff() {
		w.cutOffEnded = time.Now()
	}
	h := entry(w.hosts, config.Label)
	if h.node == nil {
		h.node, h.Host = w.node(config.Label, config.Datacenter), config
		h.hasAgent = true
	}
	if h.current || h.startTime < MoveTime || h.row.is(current, h.nodeRow()) {
		h.startTime = StartTime
	}
	if h.Node != config.Node || h.Address != config.Address || h.Enrolments != config.Enrolments {
		h.startTime = MoveTime
	}
	h.started = time.Now()
	if h.powerless {
		h.powerless = false
		h.inReachFrom = h.started.Add(ReachTime)
	}
	h.fallBehind()
	w.Reloaded(config)
	h.up.set(h.startTime, true)
	for l := range w.locksOf(h.Label) {
		l.held.mayRevert()
	}
	if !w.Calm() {
		w.endanger(h)
	}
	h.restartTimers()
	h.endDrains()
	if w.promised > 0 {
		return
	}
	h.up.tolerate(h.startTime, false)
	if h.last.Check.Exists { // checks start critical after a reboot or a long stop
		h.check.tolerate(ChangeTime, NodeCheck{Exists: true})
	}
	for _, i := range h.instances {
		i.status.tolerate(i.interval()+ChangeTime, Critical)
		i.claims.tolerate(ChangeTime, false)
	}
}

// Reloaded says that a running agent has read its configuration.
func (w *World) Reloaded(config Host) {
	h := w.hosts[config.Label]
	h.Host = config
	h.row.settle(ChangeTime, h.nodeRow())
	if h.Tokenless {
		h.row.allow(NodeRow{})
	}
}

// Settled reports whether all agents know everything that an agent holds.
func (w *World) Settled(label string) bool {
	h := w.hosts[label]
	for _, i := range h.instances {
		if len(i.definition.possible(current))*len(i.status.possible(current)) > 1 {
			return false
		}
	}
	return w.Calm() && h.current && h.up.is(current, true)
}

// Quiet reports whether the weather is calm, and all changes of nodes, instances and checks have reached all agents.
func (w *World) Quiet() bool {
	for _, n := range w.nodes {
		if !n.up.sure() || slices.ContainsFunc(n.facts(), func(f anyFact) bool { return !f.sure() }) {
			return false
		}
		if n.mayBeOutOfReach() && w.anyPrefersReachable() {
			return false
		}
	}
	return w.Calm() && w.AllCurrent()
}

// Bounced says that a settled client has stopped, and was back within a second. Its instances and locks stay. Call
// Registered next.
func (w *World) Bounced(label string) {
	h := w.hosts[label]
	h.started, h.startTime = time.Now(), StartTime
	h.fallBehind()
	h.restartTimers()
}

// Stopped says that an agent no longer runs. servicesRun is false if its host has vanished.
func (w *World) Stopped(label string, servicesRun bool) {
	h, within := w.hosts[label], w.deathTime(DeathTime)
	if servicesRun {
		within += GraceTime
	}
	h.started = time.Time{}
	h.fallBehind()
	h.up.set(within, false)
	for l := range w.locksOf(label) {
		l.held.set(within+GraceTime, false)
	}
	if !w.cutOff() && time.Since(w.cutOffEnded) > 2*StartTime {
		return
	}
	for _, other := range w.hosts {
		if other.started.IsZero() && other.up.may(current, true) {
			other.up.tolerate(CutOffTime+DeathTime+GraceTime, true)
			for l := range w.locksOf(other.Label) {
				l.held.tolerate(CutOffTime+DeathTime+2*GraceTime, true)
			}
		}
	}
}

// LostPower says that a host has vanished, and has lost what was not yet on its disk. Its agent may have stopped before.
func (w *World) LostPower(label string) {
	h := w.hosts[label]
	h.vanished = time.Now()
	h.powerless = true
}

// ServicesRun says that the instances of a stopped agent accept connections again. If its node has not failed yet, that delays it.
func (w *World) ServicesRun(label string) {
	if h := w.hosts[label]; h.up.may(current, true) {
		h.up.tolerate(DeathTime+GraceTime, true)
	}
}

// cutOff reports whether the leader may let no node fail, because all clients have fallen silent.
func (w *World) cutOff() bool {
	silent := 0
	for _, h := range w.hosts {
		switch {
		case h.Server:
		case !h.started.IsZero():
			return false
		case h.up.may(current, true):
			silent++
		}
	}
	return silent >= 3
}

// Forgotten says that the catalog may have lost a stopped agent's node: it has left, or lost its data.
func (w *World) Forgotten(label string) {
	w.MayLoseNode(label)
	h := w.hosts[label]
	h.witnessed = nil
	h.check.mayReturn()
	h.maintenance.mayReturn()
	for _, i := range h.instances {
		i.maintenance.mayReturn()
		i.claims.mayReturn()
		i.status.tolerate(i.interval()+2*ChangeTime, Passing, Warning) // an old directory has old results
	}
}

// MayLoseNode says that the servers may remove a node, until its agent can register it again.
func (w *World) MayLoseNode(label string) {
	h := w.hosts[label]
	h.row.tolerate(0, NodeRow{})
	for l := range w.locksOf(label) {
		l.held.doubt(false)
	}
	for _, i := range h.instances {
		i.definition.tolerate(0, nil)
		w.doubtIfRevoked(i)
	}
}

// Removed says that the servers remove a node with all that is on it, and that its agent no longer takes part.
func (w *World) Removed(label string) {
	if !w.hosts[label].started.IsZero() {
		w.Stopped(label, true)
	}
	w.Forgotten(label)
	w.hosts[label].row.set(ChangeTime, NodeRow{})
}

// MayLack reports whether a server's history may lack a moment of calm weather. If canCopy is set, servers fill their gaps
// from each other. An entry of the log must have followed the moment.
func (w *World) MayLack(server string, at time.Time, canCopy bool) bool {
	if slices.ContainsFunc(w.elections, func(t time.Time) bool { return !t.Before(at) && t.Sub(at) < ChangeTime }) {
		return true
	}

	// After a power cut, the saved state may be older than the saved history. A snapshot then hides all that came before.
	if h := w.hosts[server]; h != nil && !canCopy && at.Before(h.vanished) {
		return true
	}

	for _, h := range w.hosts {
		saw := slices.ContainsFunc(h.witnessed, func(p period) bool { return !at.Before(p.from) && (p.to.IsZero() || at.Before(p.to)) })
		if saw && (h.Label == server || canCopy && h.Server && h.Datacenter == Home) {
			return false
		}
	}
	return true
}
