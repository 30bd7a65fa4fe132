package local

import (
	"slices"

	"muster/catalog"
	"muster/catalog/state"
)

// SyncNow starts a sync without pacing. Use it when a caller waits for the result.
func (s *Store) Hasten() { s.requested.Notify() }

// ServiceSynced reports whether snap and the store agree on a service and its checks, including when neither has it. It
// ignores outputs, and tags if EnableTagOverride is set. An empty id means the node's checks.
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
	if id != "" && !instanceSynced(instance, snap.Instance(node, id)) {
		return false
	}
	have := slices.DeleteFunc(snap.ChecksOfInstance(node, id), func(c *catalog.Check) bool { return c.ID == catalog.SerfHealth })
	return len(have) == len(checks) && !slices.ContainsFunc(checks, func(c *catalog.Check) bool { return !checkSynced(snap, node, c.ID, c) })
}

// CheckSynced is like ServiceSynced for one check.
func (s *Store) ShowsCheck(snap *state.Snapshot, id string) bool {
	var want *catalog.Check
	s.mu.Lock()
	if st := s.states[id]; st != nil {
		want = st.row
	}
	s.mu.Unlock()
	return checkSynced(snap, s.cfg.Node().Name, id, want)
}

func instanceSynced(want, have *catalog.Instance) bool {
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

func checkSynced(snap *state.Snapshot, node, id string, want *catalog.Check) bool {
	have := snap.Check(node, id)
	if want == nil || have == nil {
		return want == have
	}
	have = snap.AsSeenBy(node, have)
	return want.Status == have.Status && sameDefinition(want, have)
}
