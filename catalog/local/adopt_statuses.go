package local

import (
	"context"
	"time"

	"muster/catalog"
	"muster/catalog/state"
)

// This file serves only the first start on a data directory without a journal of check states. The catalog then has the
// only record of their statuses.

// adoptTimeout limits how long the first sync after an upgrade waits for the current catalog.
const adoptTimeout = 2 * time.Second

// AdoptStatuses initializes the checks from the catalog after an upgrade from a release that saved no check state. It
// does so only if the node's serfHealth still passes: then the host was not rebooted, and the programs still run.
func (r *Registrar) AdoptStatuses(ctx context.Context, current <-chan struct{}) {
	if len(r.store.Checks()) == 0 {
		return
	}
	select {
	case <-ctx.Done():
		return
	case <-time.After(adoptTimeout):
		return
	case <-current:
	}
	snap := r.agent.Snapshot()
	if node := snap.Check(r.node, catalog.SerfHealth); node == nil || node.Status != catalog.Passing {
		return
	}
	r.store.Adopt(snap)
	r.SyncProbes()
}

// Adopt copies the catalog's status into checks that have no result yet.
func (s *Store) Adopt(snap *state.Snapshot) {
	node, now := s.cfg.Node().Name, time.Now()
	s.mu.Lock()
	for id, st := range s.states {
		have := snap.Check(node, id)
		if st.reported || st.row.Status != catalog.Critical || st.check.def.Kind() == catalog.KindNone || !s.mayRun(st.check) ||
			have == nil || !sameDefinition(st.row, have) {
			continue
		}
		next, row := *st, *st.row
		seen := snap.AsSeenBy(node, have)
		row.Status, row.Output = seen.Status, seen.Output
		row.Condition = ""
		next.row, next.resumed = &row, now
		if row.Status != catalog.Critical {
			next.criticalSince = time.Time{}
		}
		s.states[id] = &next
		s.markCheck(&row)
		s.journal.save(&next, true)
	}
	s.mu.Unlock()
	s.changed.Notify()
}
