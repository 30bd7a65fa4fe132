package local

import "muster/catalog"

// ResultsArrived reports whether this agent's copy of the catalog has the current results of the local checks. If not, it
// returns a channel that is closed when the node's rows change. It is safe for concurrent use.
//
// It skips the checks of a refused instance that the catalog lacks. Their results would never arrive, and that instance
// is in no answer anyway.
func (y *Syncer) ResultsArrived() (bool, <-chan struct{}) {
	store := y.cfg.Store
	snap, node := y.cfg.Snapshot(), store.cfg.Node().Name
	changed := snap.NodeIndex(node).Changed

	keptOut := map[string]bool{} // by service ID
	for _, r := range y.Refusals() {
		keptOut[r.ServiceID] = r.ServiceID != "" && snap.Instance(node, r.ServiceID) == nil
	}

	hasResult := func(c *catalog.Check) bool {
		row := snap.Check(node, c.ID)
		return row != nil && snap.AsSeenBy(node, row).Status == c.Status
	}

	for _, c := range store.Checks() {
		if !keptOut[c.ServiceID] && !hasResult(c) {
			return false, changed
		}
	}
	for _, c := range store.TagChecks() {
		if !keptOut[c.ServiceID] && !store.CheckSynced(snap, c.ID) {
			return false, changed
		}
	}
	return true, nil
}
