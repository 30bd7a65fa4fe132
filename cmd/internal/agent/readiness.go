package agent

import (
	"context"
	"time"

	"muster/catalog/httpapi"
	"muster/catalog/pkg/wait"
)

// firstSyncTimeout is how long after its start an agent delays the answer "ready". It is ready without servers too.
const firstSyncTimeout = time.Second

// startingReadiness delays the answer "ready" until the agent has registered itself.
//
// A saved catalog is loaded before any server has heard of this run. A script that waits for `muster ready` and then fires
// an event for this host's service would miss the host. And a clone would be ready until it finds its original.
type startingReadiness struct {
	httpapi.Readiness
	settled <-chan struct{}
}

// NotReady implements [httpapi.Readiness].
func (r startingReadiness) NotReady() error {
	if r.Ready() {
		<-r.settled
	}
	return r.Readiness.NotReady()
}

// settle closes a.settled after the first sync, or when it is not worth waiting for.
func (a *Agent) settle(ctx context.Context) {
	defer close(a.settled)

	inSync, changed := a.syncState.Get()
	if !inSync && a.syncsRegistrations() {
		_ = wait.SleepOrWake(ctx, firstSyncTimeout, changed)
	}
}
