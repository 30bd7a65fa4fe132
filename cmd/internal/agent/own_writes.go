package agent

import (
	"time"

	"muster/catalog/state"
)

// ownWriteTime is how long a call to the agent waits until the catalog shows what it changed. Then it succeeds all the
// same: the change is kept here and follows later.
const ownWriteTime = 2 * time.Second

// awaitService waits until this agent's copy of the catalog, and so its DNS, has a service as it was registered here,
// or no longer has it. "" is the node with its checks. Programs register and look at once.
func (a *Agent) awaitService(id string) {
	a.awaitOwn(func(snap *state.Snapshot) bool { return a.store.ShowsService(snap, id) })
}

func (a *Agent) awaitCheck(id string) {
	a.awaitOwn(func(snap *state.Snapshot) bool { return a.store.ShowsCheck(snap, id) })
}

func (a *Agent) awaitOwn(shown func(*state.Snapshot) bool) {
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
