package local

import (
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// The servers refuse a registration that would take its service past its room. The agent then keeps the health of the
// rows that the catalog has up to date, as it does when ACLs deny a write, and waits for room.

// requireRoom returns an error if this agent's copy shows that the servers would refuse an instance with some checks. A
// program then learns of it at once, instead of taking a registration for done that never reaches DNS. i may be nil.
func (r *Registrar) requireRoom(i *catalog.Instance, checks ...catalog.CheckDefinition) error {
	c := &command.Register{Node: catalog.Node{Name: r.node}, SkipNodeUpdate: true, Instance: i}
	for n := range checks {
		if !catalog.IsTagCheck(checks[n].ID) { // those have no row
			c.Checks = append(c.Checks, new(checkRow(r.node, &checks[n], i)))
		}
	}
	return r.agent.Snapshot().RequireRoom(c)
}

// withoutHopeless replaces the steps that the servers have refused for their size, and would refuse again, by their
// fallbacks. Each attempt would otherwise go through the raft log of all servers, for as long as the room is full.
func (y *Syncer) withoutHopeless(steps []step) []step {
	if !y.refused.awaitRoom() {
		return steps
	}

	var out []step
	for _, s := range steps {
		if err := y.repeatedRefusal(&s); err != nil {
			y.refused.add(&s, err)
			out = append(out, s.fallback...)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// repeatedRefusal returns the error that a step would get, if it has been refused for its size before.
func (y *Syncer) repeatedRefusal(s *step) error {
	register, is := s.command.(*command.Register)
	if !is {
		return nil
	}

	for _, key := range s.keys() {
		if y.refused[key].NoRoom {
			return y.cfg.Snapshot().RequireRoom(register)
		}
	}
	return nil
}

// recordLackOfRoom starts the backoff of a step that the servers have refused for its size.
func (y *Syncer) recordLackOfRoom(s *step, err error) {
	y.denied.add(s, time.Now())
	if !s.isFallback && y.refused.add(s, err) {
		y.cfg.Logger.Warn("registration refused for its size, waiting for room", "of", s.subject(), "error", err)
	}
}

// awaitRoom reports whether any row is refused for its size.
func (r refusedRows) awaitRoom() bool {
	for _, refusal := range r {
		if refusal.NoRoom {
			return true
		}
	}
	return false
}

// maintenanceFallback registers maintenance without the other rows of its registration, because the catalog always has
// room for it. It returns nil if the catalog has that maintenance already, or lacks its instance.
func (d *planner) maintenanceFallback(r *command.Register, want, have *catalog.Check) []step {
	isAlone := r.Instance == nil && len(r.Checks) == 1
	isStored := have != nil && sameCheck(want, have) && !d.mustRewrite(want.ID)
	lacksOwner := want.ServiceID != "" && d.have.instances[want.ServiceID] == nil
	if isAlone || isStored || lacksOwner {
		return nil
	}

	row := *want
	row.ServiceTags = nil // they may be what has no room, and the servers take them from the instance anyway
	w := newRows()
	w.checks[row.ID] = &row

	return []step{{
		rank: rankFailure, key: row.ID, service: row.ServiceID, secret: d.secrets.check(want), writes: w, isFallback: true,
		command: &command.Register{Node: d.node, SkipNodeUpdate: true, Checks: []*catalog.Check{&row}},
	}}
}
