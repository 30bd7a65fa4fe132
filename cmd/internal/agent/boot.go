package agent

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/checkedjson"
	"muster/catalog/pkg/wait"
	"muster/cmd/internal/agent/internal/datadir"
)

// Suppose that a rack loses power, a replica elsewhere is promoted, and the rack boots. The saved catalogs of its agents
// still name the former primary. Programs connect as soon as their host is up, and their pools would stay with that
// database. So after a boot, an agent whose catalog has a single primary serves nothing until that catalog is current.
// Queries and requests wait in the sockets meanwhile, so none of them fails.
//
// A mere restart must not wait. Its callers are running, and would stall for the whole time if the servers are down.

const (
	// maxBootWait is below the five seconds after which most resolvers give up on a query.
	maxBootWait = 4 * time.Second
	// minBootWait is what an agent still gets to reach a server, if the host's address comes at the end of that wait.
	minBootWait = 500 * time.Millisecond
	// bootPoll is the time between two looks at the catalog during that wait.
	bootPoll = 5 * time.Millisecond
	// staleAtBoot is the age of the catalog at which a waiting client looks for a better server. Heartbeats keep the catalog
	// of a healthy server younger than that.
	staleAtBoot = time.Second
	// leaderSearchInterval is the time between two of those searches.
	leaderSearchInterval = 500 * time.Millisecond
	// bootRecordRetry is the time between two attempts to write the record.
	bootRecordRetry = 10 * time.Second
)

// bootRecord is the file that tells a boot from a restart. The journal cannot, because an agent without checks writes
// none. Its field names are JSON keys on disk.
type bootRecord struct {
	Epoch string // in which an agent last began to serve
	// PendingWait is set while the agents of that epoch have had no address. The first one with an address waits so long.
	PendingWait time.Duration `json:",omitempty"`
}

func bootRecordPath(dataDir string) string {
	return filepath.Join(datadir.Path(dataDir, "local"), "boot")
}

// awaitCatalogAfterBoot returns when the agent may serve HTTP and watches. It sends to a.mayServe, now or later.
func (a *Agent) awaitCatalogAfterBoot() {
	cfg := a.config()
	if cfg.DataDir == "" || a.epoch() == "" {
		a.mayServe <- true
		return
	}

	limit, isRecorded := a.dueBootWait()
	if limit > 0 && cfg.Waits() {
		a.background("address after a boot", a.moveWhenAddressReturns)
		if !isRecorded {
			a.background("boot wait", a.holdDNSWithoutAddress)
			return
		}

		a.mayServe <- true // a mere restart, which leaves the wait to the first agent with an address
		return
	}

	if limit > 0 {
		a.awaitCurrentSinceStart(context.Background(), limit)
	}
	a.mayServe <- true

	// The record follows the wait, so that an agent which crashes during it waits again. A busy disk must not add to it.
	if limit > 0 || !isRecorded {
		a.background("boot record", func(ctx context.Context) { a.recordBoot(ctx, 0) })
	}
}

// dueBootWait returns how long the agent should wait for a current catalog, and whether the record names this boot.
func (a *Agent) dueBootWait() (limit time.Duration, isRecorded bool) {
	path := bootRecordPath(a.config().DataDir)
	var last bootRecord
	err := checkedjson.Read(path, &last)

	switch {
	case errors.Is(err, os.ErrNotExist): // the first start, or an upgrade from a release without the file
		return 0, false
	case err != nil: // the usual cause is a power cut
		atomicfile.GiveUp(a.logs.Logger, path, "whether the host has booted since the agent last ran", err)
		limit = maxBootWait
	case last.Epoch == a.epoch():
		isRecorded = true
		limit = last.PendingWait
	default:
		limit = maxBootWait
	}

	// Sockets do not outlast a boot. The agent that had them could not write the record, or was an older release.
	if !isRecorded && len(a.opts.PreviousSockets) > 0 {
		return 0, false
	}
	if limit > 0 && !a.node.State.Snapshot().HasSinglePrimary() {
		return 0, false
	}
	return limit, isRecorded
}

// holdDNSWithoutAddress is the wait of an agent that has booted before its host's network. If the address comes in time,
// ctx ends, and the successor of this agent finds the queries in the sockets. HTTP does not wait, because its sockets are
// not handed over, so the waiting requests would fail.
func (a *Agent) holdDNSWithoutAddress(ctx context.Context) {
	began := time.Now()
	isCurrent := a.awaitCurrentSinceStart(ctx, maxBootWait)
	isReplaced := ctx.Err() != nil
	a.mayServe <- !isReplaced

	switch {
	case isCurrent: // an only server needs no network
		a.recordBoot(ctx, 0)
	case isReplaced: // the queries have waited already, and a whole new wait would outlast their timeout
		a.recordBoot(ctx, max(maxBootWait-time.Since(began), minBootWait))
	default:
		a.recordBoot(ctx, maxBootWait)
	}
}

// moveWhenAddressReturns replaces an agent without an address as soon as the host has its last address again. The address
// watch would take up to a second, in which programs can connect to what the saved catalog names. Any other address is
// left to that watch, because the first one to come up may be the wrong one.
func (a *Agent) moveWhenAddressReturns(ctx context.Context) {
	host, announces := a.opts.Host.(interface {
		Watch(ctx context.Context, changed func()) error
	})
	if !announces || a.addresses == nil {
		return
	}

	// The address watch runs too, so it covers every failure here and reports the cause.
	_ = host.Watch(ctx, func() {
		next, err := a.loadForRestart()
		if err != nil || next.Waits() || next.AdvertiseAddr != a.config().AdvertiseAddr {
			return
		}
		if a.addresses.Agent.Bind(next.BindAddr) == nil {
			a.logs.Info("the host has an address, and the agent restarts there", "address", next.AdvertiseAddr.String())
			a.restart(next)
		}
	})
}

// recordBoot writes the record of this boot. On a full disk it keeps trying until ctx ends.
func (a *Agent) recordBoot(ctx context.Context, pendingWait time.Duration) {
	path := bootRecordPath(a.config().DataDir)
	record := bootRecord{Epoch: a.epoch(), PendingWait: pendingWait}

	err := checkedjson.Write(path, record)
	if err == nil {
		return
	}

	// The record of an earlier boot would make every restart wait. Removing it needs no space.
	if pendingWait == 0 {
		err = errors.Join(err, atomicfile.Remove(path))
	}
	a.logs.Warn("cannot record this boot, so the agent may take its next restart for a boot, or its next boot for a restart",
		"file", path, "error", err)

	for err != nil && wait.Sleep(ctx, bootRecordRetry) == nil {
		err = checkedjson.Write(path, record)
	}
}

// awaitCurrentSinceStart waits until the catalog has been current at some time since the agent started, and reports
// whether that has happened before the limit.
func (a *Agent) awaitCurrentSinceStart(ctx context.Context, limit time.Duration) bool {
	a.logs.Info("the host has booted and a service uses single_primary, so queries wait for a current catalog", "limit", limit)

	if !a.config().Server {
		searchCtx, stop := context.WithCancel(ctx)
		var search sync.WaitGroup
		search.Go(func() { a.leaveStaleServers(searchCtx) })
		defer search.Wait()
		defer stop()
	}

	for began := time.Now(); time.Since(began) < limit; {
		// It is not enough to have caught up with a server, because that server may be booting too.
		if a.node.IsCurrent() && a.node.Age() <= time.Since(a.started) {
			return true
		}
		if wait.Sleep(ctx, bootPoll) != nil {
			return false
		}
	}

	a.logs.Warn("no current catalog since the boot; the agent answers from its saved one, which may name a former primary",
		"waited", limit)
	return false
}

// leaveStaleServers moves a client's feed from a stale server to the leader, until ctx ends. If the uplink of a rack comes
// up late, its clients end up at the server in that rack. The view would stay there for most of the wait, or beyond it.
func (a *Agent) leaveStaleServers(ctx context.Context) {
	ticker := time.NewTicker(leaderSearchInterval)
	defer ticker.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}

		// A client that is still loading rows keeps its feed, or it would have to load them again.
		hasAllRows := a.node.IsServed() && a.node.Behind() == 0
		if hasAllRows && a.node.Age() > staleAtBoot {
			a.forwarder.MoveFeedToLeader(ctx)
		}
	}
}
