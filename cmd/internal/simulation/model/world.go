// Package model says what a muster cluster may answer, given what users and faults have done to it. It follows the
// manual, and imports nothing from muster.
//
// Changes take time, and in bad weather they wait. So the model keeps every value that is still possible, and an
// expectation has two parts: what must be in an answer, and what may be. It reads the time from the virtual clock.
package model

import "time"

// The times within which all agents answer with a change, in calm weather.
const (
	ChangeTime = 500 * time.Millisecond // an acknowledged write, a reload, or the result of a check
	DeathTime  = 2 * time.Second        // a host that vanishes
	GraceTime  = 5 * time.Second        // added for a dead agent whose services still run; and for the locks of a failed node
	CutOffTime = 30 * time.Second       // added when all clients, and at least three, fall silent together
	StartTime  = 3 * time.Second        // an agent that starts
	MoveTime   = 10 * time.Second       // an agent that starts with another address, name or enrolment
	TimerTime  = 6 * time.Second        // added for the end of a timed maintenance, which is rounded up to a second
	// ReachTime passes before an agent with prefer_reachable answers again with a host that was silent.
	ReachTime = 10 * time.Second
	// ElectionTime passes before changes spread again after a server has stopped or started.
	ElectionTime = 3 * time.Second
	// HealTime passes before changes spread again after bad weather. TCP alone may wait 8 s to retransmit.
	HealTime = 15 * time.Second
)

// The datacenters. Home has the external instances, keys, tokens and dynamic records.
const Home, Remote = "dc1", "dc2"

// Outcome is what the sender of a write was told.
type Outcome int

// The outcomes of a write.
const (
	Refused Outcome = iota
	Done
	Unknown
)

// World is the state of all datacenters. Hosts have labels, which stay when their nodes get other names.
type World struct {
	hosts   map[string]*host // by label
	nodes   map[string]*node // those of the hosts, and external ones
	locks   map[Lock]*lock
	guard   Guard
	guarded map[string]*guarded // by datacenter
	stored
	kubernetes kubernetes
	revoked    bool // the revocable token may be gone

	calmFrom    time.Time // when changes can spread from; zero in bad weather
	promised    time.Duration
	cutOffEnded time.Time   // verdicts wait a little longer, until all clients are back
	elections   []time.Time // when a leader may have been lost
}

// New returns a world without hosts. The service [GuardedService] has the guard.
func New(guard Guard) *World {
	return &World{
		hosts: map[string]*host{}, nodes: map[string]*node{}, locks: map[Lock]*lock{}, stored: newStored(),
		guard: guard, guarded: map[string]*guarded{Home: {}, Remote: {}},
	}
}

// Begin says that all agents have the changes so far for good. Not even a stale agent may answer without them.
func (w *World) Begin() {
	for _, n := range w.nodes {
		for _, f := range n.facts() {
			f.begin()
		}
	}
}

// Weather says whether each datacenter has a majority of servers, and no network, process or disk has a fault.
func (w *World) Weather(calm bool) {
	switch {
	case calm && w.calmFrom.IsZero():
		w.calmFrom = time.Now().Add(HealTime)
	case !calm:
		w.calmFrom, w.elections = time.Time{}, append(w.elections, time.Now())
		for _, h := range w.hosts {
			w.endanger(h)
		}
	}
}

// endanger lets the cluster take a living host for dead until the weather is calm.
func (w *World) endanger(h *host) {
	if w.promised == 0 {
		h.up.tolerate(0, false)
		for l := range w.locksOf(h.Label) {
			l.held.doubt(false)
		}
	}
}

// Promise makes a stronger promise than that for bad weather in general: living hosts keep their instances and locks, and
// dead instances leave all answers within the given time. Zero ends it.
func (w *World) Promise(within time.Duration) {
	w.promised = within
	if !w.Calm() {
		for _, h := range w.hosts {
			w.endanger(h)
		}
	}
}

// Election says that changes may have to wait for a new leader.
func (w *World) Election() {
	w.elections = append(w.elections, time.Now())
	if until := time.Now().Add(ElectionTime); !w.calmFrom.IsZero() && w.calmFrom.Before(until) {
		w.calmFrom = until
	}
}

// Calm reports whether changes spread within their stated times.
func (w *World) Calm() bool { return !w.calmFrom.IsZero() && !time.Now().Before(w.calmFrom) }

// Advance forgets what agents may no longer answer at this time.
func (w *World) Advance() {
	w.advanceLocks()
	w.advanceHolds()
	w.advanceGuards()
	w.advanceRoles()
	if w.promised > 0 {
		w.expireDeaths()
	}
	defer w.advancePods() // after the hosts
	if !w.Calm() {
		return
	}
	from := w.calmFrom
	for _, h := range w.hosts {
		h.advance(from)
	}
	for _, l := range w.locks {
		l.held.expire(from)
	}
	for _, g := range w.guarded {
		g.keeps.expire(from)
	}
	for _, f := range append(w.storedIn(Home), w.storedIn(Remote)...) {
		f.expire(from)
	}
}

// expireDeaths forgets that hosts and instances were alive, in any weather. Recoveries still wait for calm.
func (w *World) expireDeaths() {
	for _, h := range w.hosts {
		if h.up.is(latest, false) {
			h.up.expire(time.Time{})
		}
		for _, i := range h.instances {
			if i.status.is(latest, Critical) {
				i.status.expire(time.Time{})
			}
		}
	}
}

// deathTime returns the promised time if there is one, otherwise the usual one.
func (w *World) deathTime(usual time.Duration) time.Duration {
	if w.promised > 0 {
		return w.promised
	}
	return usual
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
