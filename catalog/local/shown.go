package local

import (
	"slices"

	"muster/catalog"
	"muster/catalog/state"
)

// Hasten has the catalog brought in line with the store at once, because somebody waits for it.
func (s *Store) Hasten() { s.waited.fire() }

// ShowsService reports whether a catalog has a service and its checks as the store does, or neither has it. Outputs
// may be older, and others may have changed the tags where they are allowed to. "" stands for the node with its checks.
func (s *Store) ShowsService(snap *state.Snapshot, id string) bool {
	node := s.cfg.Node().Name
	s.mu.Lock()
	instance := s.instances[id]
	var checks []*catalog.Check
	for _, st := range s.states {
		if st.row.ServiceID == id {
			checks = append(checks, st.row)
		}
	}
	s.mu.Unlock()
	if id != "" && !showsInstance(instance, snap.Instance(node, id)) {
		return false
	}
	have := slices.DeleteFunc(snap.ChecksOfInstance(node, id), func(c *catalog.Check) bool { return c.ID == catalog.SerfHealth })
	return len(have) == len(checks) && !slices.ContainsFunc(checks, func(c *catalog.Check) bool { return !showsCheck(snap, node, c.ID, c) })
}

// ShowsCheck is ShowsService for one check.
func (s *Store) ShowsCheck(snap *state.Snapshot, id string) bool {
	var want *catalog.Check
	s.mu.Lock()
	if st := s.states[id]; st != nil {
		want = st.row
	}
	s.mu.Unlock()
	return showsCheck(snap, s.cfg.Node().Name, id, want)
}

func showsInstance(want, have *catalog.Instance) bool {
	if want == nil || have == nil {
		return want == have
	}
	if want.EnableTagOverride {
		w := *want
		w.Tags = have.Tags
		want = &w
	}
	return sameInstance(want, have)
}

func showsCheck(snap *state.Snapshot, node, id string, want *catalog.Check) bool {
	have := snap.Check(node, id)
	if want == nil || have == nil {
		return want == have
	}
	have = snap.AsSeenBy(node, have)
	return want.Status == have.Status && sameDefinition(want, have)
}
