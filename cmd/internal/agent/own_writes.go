package agent

import (
	"time"

	"muster/catalog"
)

// ownWriteTimeout is how long a registration call waits for its change to appear in the catalog. After that the call
// still succeeds: the change is saved locally and synced later.
const ownWriteTime = 2 * time.Second

// awaitService waits until this agent's catalog, and so its DNS, matches the local registration of a service. An empty
// id means the node and its checks. Programs often query right after they register.
func (a *Agent) awaitService(id string) {
	a.awaitOwn(func(snap *catalog.Snapshot) bool { return a.store.ShowsService(snap, id) })
}

func (a *Agent) awaitCheck(id string) {
	a.awaitOwn(func(snap *catalog.Snapshot) bool { return a.store.ShowsCheck(snap, id) })
}

func (a *Agent) awaitOwn(shown func(*catalog.Snapshot) bool) {
	node := a.config().NodeName
	over := time.NewTimer(ownWriteTime)
	defer over.Stop()
	for a.forwarder.Leader() != "" {
		snap := a.state.Snapshot()
		changed := snap.NodeMark(node).Changed
		if shown(snap) {
			return
		}
		a.store.Hasten()
		select {
		case <-changed:
		case <-over.C:
			return
		case <-a.done:
			return
		}
	}
}
