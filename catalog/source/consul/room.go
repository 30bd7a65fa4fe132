package consul

import (
	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// requireRoom returns the error with which the catalog would refuse a change for its size, or nil.
func (c *Change) requireRoom(snap *state.Snapshot) error {
	if c.Register == nil {
		return nil
	}
	return snap.RequireRoom(c.Register)
}

// healthOf returns the commands that keep the health of a copy right while its registration has no room.
//
// An instance that the catalog lacks is in no answer, so it needs none. For any other, its checks are sent without the
// instance. If even those have no room, the stored checks get their results. A failing check that the catalog cannot
// take removes the copy, because nothing else would take it out of DNS.
func healthOf(snap *state.Snapshot, refused *command.Register) []command.Command {
	node := refused.Node.Name
	var stored *catalog.Instance
	if refused.Instance != nil {
		if stored = snap.Instance(node, refused.Instance.ID); stored == nil {
			return nil
		}
	}

	checks := &command.Register{Node: refused.Node, Checks: refused.Checks}
	if len(checks.Checks) == 0 {
		return nil
	}
	if snap.RequireRoom(checks) == nil {
		return []command.Command{checks}
	}

	results := &command.Register{Node: refused.Node}
	for _, want := range refused.Checks {
		have := snap.Check(node, want.ID)
		switch {
		case have != nil && have.ServiceID == want.ServiceID:
			have.Status = want.Status
			have.Output = want.Output
			results.Checks = append(results.Checks, have)
		case want.Status == catalog.Critical && stored != nil:
			removal := Change{Remove: &Removal{Node: node, ServiceID: stored.ID, Index: stored.ModifyIndex}}
			return []command.Command{removal.command()}
		case want.IsMaintenance() && stored == nil: // of the node, which has paid for it
			results.Checks = append(results.Checks, want)
		}
	}
	return []command.Command{results}
}
