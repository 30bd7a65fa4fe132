package local

import (
	"slices"

	"muster/catalog"
)

// CheckState returns the status and history of a check. ok is false if this agent has no such check.
func (s *Store) Standing(checkID string) (result catalog.CheckState, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.states[checkID]
	if st == nil {
		return catalog.CheckState{}, false
	}
	result = catalog.CheckState{Status: st.row.Status, Output: st.row.Output, Since: st.seen, Transitions: st.history}
	if st.seen.IsZero() {
		result.Since, result.OrBefore = st.since, true
	}
	return result, true
}

// Unproven returns the sorted IDs of checks that are passing or warning but have had no result in this process. It
// omits TTL checks, because the agent cannot run them.
func (s *Store) Unproven() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []string
	for id, st := range s.states {
		if st.row.Status != catalog.Critical && !st.reported && st.check.def.Kind() != catalog.KindTTL {
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return out
}
