// Package model says what a muster cluster may answer, given what users and faults have done to it. It follows the
// manual, and imports nothing from muster.
//
// Changes take time, and in bad weather they wait. So the model keeps every value that is still possible, and an
// expectation has two parts: what must be in an answer, and what may be. It reads the time from the virtual clock.
package model

import (
	"slices"
	"time"

	"muster/catalog/pkg/wait"
)

// The times within which all agents answer with a change, in calm weather.
const (
	ChangeTime = 500 * time.Millisecond // an acknowledged write, a reload, or the result of a check
	DeathTime  = 2 * time.Second        // a host that vanishes
	GraceTime  = 5 * time.Second        // added for a dead agent whose services still run; and for the locks of a failed node
	CutOffTime = 30 * time.Second       // added when all clients, and at least three, fall silent together
	StartTime  = 3 * time.Second        // an agent that starts
	// ElectionTime passes before changes spread again after a server has stopped or started.
	ElectionTime = 3 * time.Second
	// HealTime passes before changes spread again after bad weather. TCP alone may wait 8 s to retransmit.
	HealTime = 15 * time.Second
)

// Outcome is what the sender of a write was told.
type Outcome int

// The outcomes of a write.
const (
	Refused Outcome = iota
	Done
	Unknown
)

// World is the state of all datacenters.
type World struct {
	hosts     map[string]*host
	guards    map[string]Guard // by service
	instances map[instanceKey]*instance
	records   map[string]*fact[string] // dynamic records: the address, by name
	keys      map[string]*fact[string]
	revoked   bool // the revocable token may be gone

	calmFrom    time.Time // when changes can spread from; zero in bad weather
	promised    time.Duration
	cutOffEnded time.Time // verdicts wait a little longer, until all clients are back
}

// Host is the configuration of an agent, as far as it affects answers.
type Host struct {
	Name, Datacenter, Address string
	Server                    bool
	Settings
}

// Settings are the DNS settings of an agent.
type Settings struct {
	Zone        string `json:",omitempty"`
	PreferLocal bool   `json:",omitempty"`
	OnlyPassing bool   `json:",omitempty"`
	Limit       int    `json:",omitempty"` // a_record_limit
	Record      string `json:",omitempty"` // the address of the configured record www
}

type host struct {
	Host
	started     time.Time // zero while the agent does not run
	current     bool      // it has all changes that the model has expired
	up          fact[bool]
	maintenance fact[bool]
	lock        fact[bool] // it holds its lock
}

// Guard is the guard of a service.
type Guard string

// The guards that the model knows.
const (
	AnswerAll Guard = "all" // when_all_critical
	Brake     Guard = "brake"
)

// New returns a world without hosts.
func New(guards map[string]Guard) *World {
	return &World{
		hosts: map[string]*host{}, guards: guards, instances: map[instanceKey]*instance{},
		records: map[string]*fact[string]{}, keys: map[string]*fact[string]{},
	}
}

// Begin says that all agents have the changes so far for good. Not even a stale agent may answer without them.
func (w *World) Begin() {
	for _, i := range w.instances {
		i.definition.begin()
		i.status.begin()
	}
}

// Weather says whether each datacenter has a majority of servers, and no network, process or disk has a fault.
func (w *World) Weather(calm bool) {
	switch {
	case calm && w.calmFrom.IsZero():
		w.calmFrom = time.Now().Add(HealTime)
	case !calm:
		w.calmFrom = time.Time{}
		for _, h := range w.hosts {
			w.endanger(h)
		}
	}
}

// endanger lets the cluster take a living host for dead until the weather is calm.
func (w *World) endanger(h *host) {
	if w.promised == 0 {
		h.up.tolerate(0, false)
		h.lock.doubt(false)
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
	if until := time.Now().Add(ElectionTime); !w.calmFrom.IsZero() && w.calmFrom.Before(until) {
		w.calmFrom = until
	}
}

// Calm reports whether changes spread within their stated times.
func (w *World) Calm() bool { return !w.calmFrom.IsZero() && !time.Now().Before(w.calmFrom) }

// Current reports whether a running agent has had the chance to catch up since it started.
func (w *World) Current(name string) bool { return w.hosts[name].current }

// Advance forgets what agents may no longer answer at this time.
func (w *World) Advance() {
	from := w.calmFrom
	if w.promised > 0 {
		w.expireDeaths()
	}
	if !w.Calm() {
		return
	}
	for _, h := range w.hosts {
		h.up.expire(from)
		h.lock.expire(from)
		if !h.started.IsZero() {
			h.current = h.current || time.Since(wait.Later(from, h.started)) >= StartTime
		}
		if h.current {
			h.maintenance.expire(from)
		}
	}
	for key, i := range w.instances {
		if h := w.hosts[key.node]; h == nil || h.current { // an agent's changes spread only while it runs
			i.definition.expire(from)
			i.status.expire(from)
			i.maintenance.expire(from)
		}
	}
	for _, f := range w.records {
		f.expire(from)
	}
	for _, f := range w.keys {
		f.expire(from)
	}
}

// expireDeaths forgets that hosts and instances were alive, in any weather. Recoveries still wait for calm.
func (w *World) expireDeaths() {
	for _, h := range w.hosts {
		if slices.Equal(h.up.possible(latest), []bool{false}) {
			h.up.expire(time.Time{})
		}
	}
	for _, i := range w.instances {
		if slices.Equal(i.status.possible(latest), []Status{Critical}) {
			i.status.expire(time.Time{})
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

// Started says that an agent runs. Call Registered next.
func (w *World) Started(config Host) {
	if w.cutOff() {
		w.cutOffEnded = time.Now()
	}
	h := entry(w.hosts, config.Name)
	h.Host, h.started, h.current = config, time.Now(), false
	h.up.set(StartTime, true)
	h.lock.mayRevert()
	if !w.Calm() {
		w.endanger(h)
	}
	if w.promised > 0 {
		return
	}
	h.up.tolerate(StartTime, false)
	for key, i := range w.instances {
		if key.node == h.Name {
			i.status.tolerate(i.interval()+ChangeTime, Critical) // after a reboot or a long stop
		}
	}
}

// Stopped says that an agent no longer runs. servicesRun is false if its host has vanished.
func (w *World) Stopped(name string, servicesRun bool) {
	h, within := w.hosts[name], w.deathTime(DeathTime)
	if servicesRun {
		within += GraceTime
	}
	h.started, h.current = time.Time{}, false
	h.up.set(within, false)
	h.lock.set(within+GraceTime, false)
	if !w.cutOff() && time.Since(w.cutOffEnded) > 2*StartTime {
		return
	}
	for _, other := range w.hosts {
		if other.started.IsZero() && slices.Contains(other.up.possible(current), true) {
			other.up.tolerate(CutOffTime+DeathTime+GraceTime, true)
			other.lock.tolerate(CutOffTime+DeathTime+2*GraceTime, true)
		}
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
		case slices.Contains(h.up.possible(current), true):
			silent++
		}
	}
	return silent >= 3
}

// Forgotten says that the catalog may have lost a stopped agent's node: it has left, or lost its data.
func (w *World) Forgotten(name string) {
	w.hosts[name].lock.doubt(false)
	for key, i := range w.instances {
		if key.node == name {
			i.definition.tolerate(0, nil)
			i.status.tolerate(i.interval()+2*ChangeTime, Passing, Warning) // an old directory has old results
			w.doubtIfRevoked(i)
		}
	}
}

// Key records a write of a key. An empty value deletes it.
func (w *World) Key(outcome Outcome, key, value string) { entry(w.keys, key).write(outcome, value) }

// Keys returns the values that a consistent read of each key may have.
func (w *World) Keys() map[string][]string {
	out := map[string][]string{}
	for key, f := range w.keys {
		out[key] = f.possible(latest)
	}
	return out
}

// Record records a dynamic update. An empty address deletes the name.
func (w *World) Record(outcome Outcome, name, address string) {
	entry(w.records, name).write(outcome, address)
}

// Locked records that a host has taken its lock, with a session that ends with its node.
func (w *World) Locked(outcome Outcome, name string) {
	h := w.hosts[name]
	h.lock.write(outcome, true)
	if !w.Calm() || !h.current {
		h.lock.doubt(false)
	}
}

// Lock returns whether a host may hold its lock, and whether it may not.
func (w *World) Lock(name string) []bool { return w.hosts[name].lock.possible(current) }
