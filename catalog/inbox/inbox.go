// Package inbox decides which user events are for this agent.
//
// Every agent holds the newest events of the whole datacenter, which may be months old. An event is for the agents that
// matched its filters when it was fired. If an agent compared them with what it has today, a promoted standby would run
// last year's "stop-primary". So it decides once for each event, and saves the decision.
package inbox

import (
	"log/slog"
	"maps"
	"slices"
	"sync"

	"muster/catalog"
	"muster/catalog/state"
)

// Config holds the dependencies of an Inbox.
type Config struct {
	Node   string
	State  *state.State
	File   string // empty: decisions are not saved
	Logger *slog.Logger
}

// Inbox holds an agent's decisions. It is safe for concurrent use.
type Inbox struct {
	cfg   Config
	saved decisions // what the file has; only Run uses it

	mu      sync.Mutex
	decided decisions
}

// decisions has an entry for each event, by its ID.
type decisions map[string]decision

type decision struct {
	Index uint64 // of the event
	Mine  bool
}

// Open loads the saved decisions. Call it before the state applies a command.
func Open(cfg Config) *Inbox {
	in := &Inbox{cfg: cfg, saved: load(cfg), decided: decisions{}}
	maps.Copy(in.decided, in.saved)

	// One commit may fire an event and then move a tag. Only the state sees the rows between the two.
	cfg.State.OnEvent(func(e *catalog.Event, rows *state.Snapshot) { in.decideOnce(e, rows) })
	return in
}

// Has reports whether an event of the state is for this agent.
//
// A restore ends all earlier events. Consul's watchers remember only the last event that they have handled. If the backup
// lacks that one, they run the whole list again.
func (in *Inbox) Has(e *catalog.Event) bool {
	rows := in.cfg.State.Snapshot()
	return e.Index > rows.RestoredIndex() && in.decideOnce(e, rows)
}

func (in *Inbox) decideOnce(e *catalog.Event, rows *state.Snapshot) bool {
	in.mu.Lock()
	defer in.mu.Unlock()

	d, known := in.decided[e.ID]
	if !known {
		d = decision{Index: e.Index, Mine: wasFor(in.cfg.Node, e, rows)}
		in.decided[e.ID] = d
	}
	return d.Mine
}

// wasFor reports whether the rows prove that a node matched an event when it was fired.
//
// The rows are newer than the event if both came in a snapshot. An instance that has changed since then proves nothing.
// To miss an event does less harm than to run one that was meant for another host.
func wasFor(node string, e *catalog.Event, rows *state.Snapshot) bool {
	unchanged := slices.DeleteFunc(rows.InstancesOn(node), func(i *catalog.Instance) bool {
		return i.ModifyIndex > e.Index
	})
	return e.Matches(node, unchanged)
}

// refresh decides on all events of the state, and forgets those that it has dropped. It returns a copy of the
// decisions, and a channel that closes when the events may have changed.
func (in *Inbox) refresh() (decisions, <-chan struct{}) {
	rows := in.cfg.State.Snapshot()
	events, at := rows.Events(func(*catalog.Event) bool { return true })

	present := map[string]bool{}
	for _, e := range events {
		in.decideOnce(e, rows)
		present[e.ID] = true
	}

	in.mu.Lock()
	defer in.mu.Unlock()

	// After a start, the rows may be older than the decisions.
	maps.DeleteFunc(in.decided, func(id string, d decision) bool { return !present[id] && d.Index <= rows.Index })
	return maps.Clone(in.decided), at.Changed
}
