package local

import (
	"muster/catalog"
	"muster/catalog/state"
)

// ResultsArrived reports whether this agent's copy of the catalog has the current status of each local check. If not, it
// returns a channel that is closed when the node's rows change. It is safe for concurrent use.
//
// A node that had failed stays out of DNS until its results have arrived. So a check that ACLs keep out of the catalog
// counts only if an answer could be wrong without it. Otherwise one service with a revoked token would delay all others.
func (y *Syncer) ResultsArrived() (bool, <-chan struct{}) {
	store := y.cfg.Store
	snap, node := y.cfg.Snapshot(), store.cfg.Node().Name
	changed := snap.NodeIndex(node).Changed

	refused := map[string]bool{} // by service ID; "" stands for the node
	for _, r := range y.Refusals() {
		refused[r.ServiceID] = true
	}

	for _, c := range store.Checks() {
		row := snap.Check(node, c.ID)
		if row == nil && refused[c.ServiceID] && (c.Status == catalog.Passing || lacksInstance(snap, node, c)) {
			continue
		}
		if row == nil || snap.AsSeenBy(node, row).Status != c.Status {
			return false, changed
		}
	}

	for _, c := range store.TagChecks() {
		if refused[c.ServiceID] && lacksInstance(snap, node, c) {
			continue
		}
		if !store.CheckSynced(snap, c.ID) {
			return false, changed
		}
	}
	return true, nil
}

// lacksInstance reports whether a check belongs to an instance that the catalog does not have.
func lacksInstance(snap *state.Snapshot, node string, c *catalog.Check) bool {
	return c.ServiceID != "" && snap.Instance(node, c.ServiceID) == nil
}
