package local

import (
	"slices"
	"time"

	"muster/catalog"
)

// Reap ends expired maintenance, fails checks whose restored status is too old, and deregisters services with a check
// that has been critical for longer than its definition allows. It returns the sorted IDs of those services. A failed
// removal is logged, and the next call retries it.
func (s *Store) Reap(now time.Time) []string {
	s.expireMaintenance(now)
	s.failOutdated(now)
	s.mu.Lock()
	due := overdue(s.states, now)
	s.mu.Unlock()
	var gone []string
	for _, id := range due {
		err := s.Deregister(id)
		switch catalog.CodeOf(err) {
		case "":
			gone = append(gone, id)
			s.cfg.Logger.Info("service deregistered: critical for too long", "service", id)
		case catalog.NotFound: // already deregistered
		default:
			s.cfg.Logger.Error("service critical for too long could not be deregistered", "service", id, "error", err)
		}
	}
	return gone
}

// overdue returns the services that have been critical for too long.
func overdue(states map[string]*trackedCheck, now time.Time) []string {
	var out []string
	for _, st := range states {
		after := st.check.def.DeregisterCriticalServiceAfter
		if after == 0 || st.row.ServiceID == "" || st.criticalSince.IsZero() {
			continue
		}
		if now.Sub(st.criticalSince) >= max(after, catalog.MinDeregisterAfter) {
			out = append(out, st.row.ServiceID)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
