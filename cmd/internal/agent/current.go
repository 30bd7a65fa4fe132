package agent

import (
	"context"
	"time"

	"muster/catalog"
)

// catalogIsCurrent reports whether this agent's catalog is the one of the cluster, rather than the
// one from before the agent started.
func (a *Agent) catalogIsCurrent() bool {
	if a.replica == nil {
		s := a.view.Status()
		return s.Ready && s.Connected && !s.FromDisk && s.Behind == 0
	}
	return a.replica.Ready() && a.replica.Leader() != "" && a.replica.Behind() == 0
}

// followCatalog closes current once the catalog is that of the cluster.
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

// A client that was restarted lets questions wait for the current catalog until currentTime after its start. If it took
// longer than that to load a large copy, a server still has leastCurrentTime to complete it.
const (
	currentTime      = 500 * time.Millisecond
	leastCurrentTime = 200 * time.Millisecond
)

// loadTime bounds how long questions wait while there is no catalog at all, to be answered SERVFAIL then.
const loadTime = 2 * time.Second

// startDNS begins to answer DNS. Questions wait in the sockets until the catalog is loaded, so that a restart fails none.
// A client's copy on disk lacks the last seconds before a restart, so they also wait until a server has completed it, if
// one may be in reach.
func (a *Agent) startDNS(ctx context.Context) {
	if a.replica == nil {
		a.awaitCurrent(ctx, max(leastCurrentTime, currentTime-time.Since(a.started)))
	}
	for began := time.Now(); !a.ready() && time.Since(began) < loadTime && ctx.Err() == nil; {
		rest(ctx, 5*time.Millisecond)
	}
	a.dns.Start()
}

// awaitCurrent waits until a server has completed the catalog, for no longer than a limit, and not at all if no agent can be joined.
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

// adoptTime bounds how long the first sync after an upgrade waits for the current catalog.
const adoptTime = 2 * time.Second

// adoptStatuses has the checks go on from the statuses in the catalog, since the release that ran before
// kept none. It does so only if the others have not missed this agent: then the host was
// not rebooted meanwhile, and the programs still run.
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
