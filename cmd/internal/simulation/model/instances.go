package model

import (
	"maps"
	"slices"
	"time"
)

// Status is the status of an instance's check. An instance without a check is passing.
type Status string

// The statuses. The zero value is that of a new check.
const (
	Critical Status = ""
	Warning  Status = "warning"
	Passing  Status = "passing"
)

// Definition is a registration, as far as it affects answers. It is never modified.
type Definition struct {
	ID, Service string
	Address     string // empty: the node's
	Port        int
	AdminPort   int // the named port "admin"; 0: none
	Tags        []string
	Zone        string // empty: the node's
	Priority    int
	Weight      int // in warning it is 1
	TTL         int // seconds
	// Interval is how long its check takes to notice a change of the backend.
	Interval time.Duration
	// Revocable is set if it is registered with the token that Revoked revokes.
	Revocable bool
}

// Registration is an instance as its agent holds it.
type Registration struct {
	*Definition
	Status      Status // what its check would find now
	Unreported  bool   // the agent may not have that status
	Maintenance bool
}

type instanceKey struct{ node, id string }

type instance struct {
	definition  fact[*Definition] // nil: not registered
	status      fact[Status]
	maintenance fact[bool]
	last        Registration // what its agent held at the last call of Registered
}

func (i *instance) interval() time.Duration {
	if i.last.Definition == nil {
		return 0
	}
	return i.last.Interval
}

// Registered says what a running agent holds now, by ID, and whether its node is in maintenance.
func (w *World) Registered(node string, all map[string]Registration, maintenance bool) {
	h := w.hosts[node]
	if !slices.Equal(h.maintenance.possible(latest), []bool{maintenance}) {
		h.maintenance.set(ChangeTime, maintenance)
	}
	for id := range all {
		entry(w.instances, instanceKey{node, id})
	}
	for key, i := range w.instances {
		now, was := all[key.id], i.last
		if key.node != node || now == was {
			continue
		}
		i.last = now
		if now.Definition != was.Definition {
			i.definition.set(ChangeTime, now.Definition)
			w.doubtIfRevoked(i)
		}
		if now.Definition == nil {
			continue
		}
		if now.Maintenance != was.Maintenance || was.Definition == nil {
			i.maintenance.set(ChangeTime, now.Maintenance)
		}
		if was.Definition == nil {
			i.status.tolerate(now.Interval+2*ChangeTime, Critical) // the first probe has a random delay
			i.maintenance.tolerate(ChangeTime, false)
		}
		if now.Unreported {
			i.status.set(0, Critical, Warning, Passing)
		} else if now.Status != was.Status || was.Definition == nil || was.Unreported {
			i.status.set(now.Interval+w.deathTime(ChangeTime), now.Status)
		}
	}
}

// CanRevoke reports whether all agents have the registrations that use the revocable token.
func (w *World) CanRevoke() bool {
	for _, i := range w.instances {
		possible := i.definition.possible(current)
		if slices.ContainsFunc(possible, revocable) && len(possible)*len(i.maintenance.possible(current)) > 1 {
			return false
		}
	}
	return true
}

func revocable(d *Definition) bool { return d != nil && d.Revocable }

// Revoked says that the revocable token may be gone. Its instances still follow their checks and can be deregistered.
func (w *World) Revoked() { w.revoked = true }

// doubtIfRevoked allows that an instance stays out because its agent cannot register it again.
func (w *World) doubtIfRevoked(i *instance) {
	if w.revoked && revocable(i.last.Definition) {
		i.definition.mayRevert()
		i.definition.doubt(nil)
		i.maintenance.doubt(false)
		i.maintenance.doubt(true)
	}
}

// External records a write of an instance on a node without an agent. A nil definition deregisters it.
func (w *World) External(outcome Outcome, id string, d *Definition, status Status) {
	i := entry(w.instances, instanceKey{"", id})
	i.definition.write(outcome, d)
	if d != nil {
		i.status.write(outcome, status)
	}
}

// Snapshot is what the model knows about a saved catalog.
type Snapshot struct {
	definitions   map[instanceKey][]*Definition
	statuses      map[instanceKey][]Status
	records, keys map[string][]string
}

// Save returns the state of a snapshot that was just saved.
func (w *World) Save() Snapshot {
	s := Snapshot{map[instanceKey][]*Definition{}, map[instanceKey][]Status{}, map[string][]string{}, w.Keys()}
	for key, i := range w.instances {
		in := latest
		if key.node != "" {
			in = current
		}
		s.definitions[key], s.statuses[key] = i.definition.possible(in), i.status.possible(in)
	}
	for name, f := range w.records {
		s.records[name] = f.possible(latest)
	}
	return s
}

// Restored says that a snapshot has replaced the catalog. Keys, records and external instances go back in time. Agents
// register their own instances again.
func (w *World) Restored(s Snapshot) {
	for key, i := range w.instances {
		if key.node == "" {
			i.definition.set(ChangeTime, orZero(s.definitions[key])...)
			i.status.set(ChangeTime, orZero(s.statuses[key])...)
			continue
		}
		i.definition.tolerate(0, orZero(s.definitions[key])...)
		i.status.tolerate(0, s.statuses[key]...)
		i.maintenance.tolerate(0, false, true)
		w.doubtIfRevoked(i)
	}
	for _, saved := range []struct {
		facts  map[string]*fact[string]
		values map[string][]string
	}{{w.records, s.records}, {w.keys, s.keys}} {
		for name, f := range saved.facts {
			f.set(ChangeTime, orZero(saved.values[name])...)
		}
	}
	for _, h := range w.hosts {
		h.up.tolerate(StartTime+DeathTime+GraceTime, true)
		h.maintenance.tolerate(0, false, true)
	}
	w.newLineage()
}

// Recovered says that one current server has become the whole cluster. The changes that it may not have had are lost.
func (w *World) Recovered() {
	for key, i := range w.instances {
		if key.node == "" {
			i.definition.mayRevert()
			i.status.mayRevert()
		}
	}
	for _, f := range slices.Concat(slices.Collect(maps.Values(w.records)), slices.Collect(maps.Values(w.keys))) {
		f.mayRevert()
	}
	w.newLineage()
}

// newLineage makes every agent load the catalog again.
func (w *World) newLineage() {
	w.Election()
	for _, h := range w.hosts {
		h.current = false
		h.lock.doubt(false)
		h.lock.doubt(true)
	}
}

func orZero[T comparable](values []T) []T {
	if values == nil {
		return make([]T, 1)
	}
	return values
}
