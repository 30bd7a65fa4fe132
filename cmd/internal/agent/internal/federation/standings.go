package federation

import (
	"slices"
	"sync/atomic"

	"muster/catalog"
	"muster/dns/resolve"
)

// standings publishes the list of the other datacenters for DNS. One goroutine sets it, and many read it.
type standings struct {
	list atomic.Pointer[resolve.Standings]
}

// set replaces the list if it differs, which outdates the cached answers that depend on it.
func (s *standings) set(others []resolve.Standing, partial bool) {
	if old := s.list.Load(); old == nil || old.Partial != partial || !slices.Equal(old.Others, others) {
		s.list.Store(&resolve.Standings{Others: others, Partial: partial})
	}
}

// Standings implements [resolve.Datacenters]. The list is at most one poll old.
func (vs *Views) Standings() *resolve.Standings { return vs.standings.list.Load() }

// publish sets the standings of the named datacenters, which are in the order of their distance.
func (vs *Views) publish(names []string) {
	var others []resolve.Standing
	followed := vs.all()
	for _, dc := range names {
		if dc = catalog.Fold(dc); followed[dc] == nil && !vs.failed[dc] || slices.ContainsFunc(others, func(s resolve.Standing) bool { return s.Name == dc }) {
			continue
		}
		now := vs.Freshness(dc)
		others = append(others, resolve.Standing{Name: dc, Status: now.FailoverStatus, Missing: now.Missing})
	}
	vs.standings.set(others, !vs.wasReady) // only this goroutine writes failed and wasReady
}
