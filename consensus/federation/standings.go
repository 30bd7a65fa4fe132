package federation

import (
	"slices"
	"time"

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
	followed, ages := vs.all(), map[string]time.Duration{}
	for _, dc := range names {
		if dc = catalog.Fold(dc); followed[dc] == nil && !vs.failed[dc] || slices.ContainsFunc(others, func(s catalog.Standing) bool { return s.Name == dc }) {
			continue
		}
		now := vs.replicaStatus(dc)
		if !now.Missing {
			ages[dc] = now.Age
		}
		others = append(others, catalog.Standing{Name: dc, Status: now.FailoverStatus, Missing: now.Missing})
	}
	vs.presumed = vs.presumed.next(time.Now(), vs.Node.Age(), ages, vs.MaxAge())
	for n := range others {
		_, others[n].Presumed = vs.presumed[others[n].Name]
	}
	vs.setStandings(others, !vs.wasReady) // only this goroutine writes failed and wasReady
}

// presumptions holds the datacenters that are [catalog.Standing.Presumed], each with the time at which that ends.
type presumptions map[string]time.Time

// next returns the presumptions after a look at the ages of the agent's own catalog and of its copies.
//
// If even the youngest of them ages, the agent has lost all its feeds. The copies that are about as young were current
// until then. Saved copies keep their ages, so this also holds after a restart. A presumption starts before a copy is
// older than maxAge. It outlasts the outage by maxAge, because the feeds return one by one.
func (p presumptions) next(now time.Time, own time.Duration, copies map[string]time.Duration, maxAge time.Duration) presumptions {
	youngest, margin := own, maxAge/2
	for _, age := range copies {
		youngest = min(youngest, age)
	}
	next := presumptions{}
	for dc, age := range copies {
		switch {
		case youngest > margin && age-youngest <= margin:
			next[dc] = now.Add(maxAge)
		case now.Before(p[dc]):
			next[dc] = p[dc]
		}
	}
	return next
}
