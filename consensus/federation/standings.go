package federation

import (
	"slices"

	"muster/catalog"
)

// setStandings replaces the list if it differs, which outdates the cached answers that depend on it.
func (vs *Views) setStandings(others []catalog.Standing, partial bool) {
	if old := vs.standings.Load(); old == nil || old.Partial != partial || !slices.Equal(old.Others, others) {
		vs.standings.Store(&catalog.Standings{Others: others, Partial: partial})
	}
}

// Standings returns the list for DNS. It is at most one poll old.
func (vs *Views) Standings() *catalog.Standings { return vs.standings.Load() }

// publish sets the standings of the named datacenters, which are in the order of their distance.
func (vs *Views) publish(names []string) {
	var others []catalog.Standing
	followed := vs.all()
	for _, dc := range names {
		if dc = catalog.Fold(dc); followed[dc] == nil && !vs.failed[dc] || slices.ContainsFunc(others, func(s catalog.Standing) bool { return s.Name == dc }) {
			continue
		}
		now := vs.Freshness(dc)
		others = append(others, catalog.Standing{Name: dc, Status: now.FailoverStatus, Missing: now.Missing})
	}
	vs.setStandings(others, !vs.wasReady) // only this goroutine writes failed and wasReady
}
