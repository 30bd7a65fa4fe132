package agent

import (
	"context"
	"time"

	"muster/catalog"
)

// IsCurrent reports whether this agent's catalog has caught up with the cluster, as opposed to being the copy from
// before the start.
func (a *Agent) catalogIsCurrent() bool {
	if a.replica == nil {
		s := a.view.Status()
		return s.Ready && s.Connected && !s.FromDisk && s.Behind == 0
	}
	return a.replica.Ready() && a.replica.Leader() != "" && a.replica.Behind() == 0
}

// watchCurrent closes a.current when the catalog has caught up with the cluster.
func (a *Agent) followCatalog(ctx context.Context) {
	const first, most = 2 * time.Millisecond, 100 * time.Millisecond
	for pause := first; ctx.Err() == nil; pause = min(pause+pause/8, most) {
		if a.catalogIsCurrent() {
			close(a.current)
			return
		}
		rest(ctx, pause)
	}
}

// A restarted client delays DNS queries until its catalog is current, for at most currentTimeout after its start. If
// loading a large copy took longer than that, a server still gets minCurrentTimeout to update it.
const (
	currentTime      = 500 * time.Millisecond
	leastCurrentTime = 200 * time.Millisecond
)

// loadTimeout limits how long DNS queries wait while there is no catalog at all. After that they get SERVFAIL.
const loadTime = 2 * time.Second

// startDNS starts answering DNS. Queries wait in the sockets until the catalog is loaded, so that a restart fails none.
// A client's saved copy lacks the last seconds before the restart, so it also waits for an update if a server may be
// reachable.
func (a *Agent) startDNS(ctx context.Context) {
	if a.replica == nil {
		a.awaitCurrent(ctx, max(leastCurrentTime, currentTime-time.Since(a.started)))
	}
	for began := time.Now(); !a.ready() && time.Since(began) < loadTime && ctx.Err() == nil; {
		rest(ctx, 5*time.Millisecond)
	}
	a.dns.Start()
}

// awaitCurrent waits at most limit for the catalog to become current. It returns early if joining has failed.
func (a *Agent) awaitCurrent(ctx context.Context, limit time.Duration) {
	for began := time.Now(); time.Since(began) < limit && a.lan.JoinError() == nil; {
		select {
		case <-ctx.Done():
			return
		case <-a.current:
			return
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// adoptTimeout limits how long the first sync after an upgrade waits for the current catalog.
const adoptTime = 2 * time.Second

// adoptStatuses initializes the checks from the catalog after an upgrade from a release that saved no check state. It
// does so only if the node's serfHealth still passes: then the host was not rebooted, and the programs still run.
func (a *Agent) adoptStatuses(ctx context.Context) {
	if len(a.store.Checks()) == 0 {
		return
	}
	select {
	case <-ctx.Done():
		return
	case <-time.After(adoptTime):
		return
	case <-a.current:
	}
	snap, node := a.state.Snapshot(), a.config().NodeName
	if health := snap.Check(node, catalog.SerfHealth); health == nil || health.Status != catalog.Passing {
		return
	}
	a.store.Adopt(snap)
	a.watchProbes()
}
