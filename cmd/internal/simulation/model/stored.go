package model

import "slices"

// stored is what only the servers hold. No agent writes it again after a restore.
type stored struct {
	keys       map[string]*fact[string]
	records    map[string]*fact[string]            // dynamic records: the address, by name
	rights     map[string]*fact[*Rights]           // by reader; nil: its token does not exist
	queries    map[string]map[string]*fact[*Query] // by datacenter and name
	holds      map[Hold]*fact[Maintenance]         // of Home
	noFailover fact[bool]                          // Home keeps failover away from Remote
}

func newStored() stored {
	return stored{
		keys: map[string]*fact[string]{}, records: map[string]*fact[string]{}, rights: map[string]*fact[*Rights]{},
		queries: map[string]map[string]*fact[*Query]{Home: {}, Remote: {}}, holds: map[Hold]*fact[Maintenance]{},
	}
}

func factsOf[K, T comparable](m map[K]*fact[T]) (all []anyFact) {
	for _, f := range m {
		all = append(all, f)
	}
	return all
}

// storedIn returns the facts that only the servers of a datacenter hold.
func (w *World) storedIn(dc string) []anyFact {
	all := factsOf(w.queries[dc])
	if dc != Home {
		return all
	}
	for _, n := range w.nodes {
		if !n.hasAgent && !n.copied {
			all = append(all, n.facts()...)
		}
	}
	return slices.Concat(all, factsOf(w.keys), factsOf(w.records), factsOf(w.rights), factsOf(w.holds), []anyFact{&w.noFailover})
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

// Query is a prepared query. It is never modified.
type Query struct {
	Service     string
	Tags        []string `json:",omitempty"` // one that starts with ! excludes
	OnlyPassing bool     `json:",omitempty"`
	Failover    bool     `json:",omitempty"` // to the other datacenter
	TTL         int      `json:",omitempty"`
}

// Prepared records a write of a prepared query. Nil deletes it.
func (w *World) Prepared(outcome Outcome, dc, name string, q *Query) {
	entry(w.queries[dc], name).write(outcome, q)
}

// Excluded records whether Home keeps failover away from Remote.
func (w *World) Excluded(outcome Outcome, excluded bool) { w.noFailover.write(outcome, excluded) }

// Snapshot is what the model knows about a saved catalog of Home.
type Snapshot struct{ restore map[anyFact]func() }

// Save returns the state of a snapshot that was just saved.
func (w *World) Save() Snapshot {
	s := Snapshot{map[anyFact]func(){}}
	for _, f := range w.storedIn(Home) {
		s.restore[f] = f.save()
	}
	return s
}

// Restored says that a snapshot has replaced the catalog. What only the servers hold goes back in time. Agents register
// their own nodes and instances again, and copy the pods.
func (w *World) Restored(s Snapshot) {
	for _, f := range w.storedIn(Home) {
		if restore := s.restore[f]; restore != nil {
			restore()
		} else {
			f.reset()
		}
	}
	for _, h := range w.hosts {
		if h.Datacenter != Home {
			continue
		}
		if h.started.IsZero() {
			h.row.allow(h.row.possible(stale)...)
		}
		h.row.tolerate(0, NodeRow{})
		for _, f := range h.facts() {
			f.mayReturn()
		}
		for _, i := range h.instances {
			w.doubtIfRevoked(i)
		}
		h.up.tolerate(StartTime+DeathTime+GraceTime, true, false)
	}
	for _, f := range w.copiedFacts() {
		f.mayReturn()
	}
	w.newLineage()
}

// Recovered says that one current server has become the whole cluster. The changes that it may not have had are lost, and
// so is the history.
func (w *World) Recovered() {
	for _, f := range w.storedIn(Home) {
		f.mayRevert()
	}
	for _, h := range w.hosts {
		if h.witnessed = nil; h.started.IsZero() {
			h.row.mayRevert()
		}
	}
	w.newLineage()
}

// newLineage makes every agent load the catalog again.
func (w *World) newLineage() {
	w.Election()
	for _, h := range w.hosts {
		h.fallBehind()
	}
	for _, l := range w.locks {
		l.held.doubt(false)
		l.held.doubt(true)
	}
	w.guarded[Home].forget()
}
