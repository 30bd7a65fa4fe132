package agent

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/checkedjson"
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
	// bootPoll is the time between two looks at the catalog during that wait.
	bootPoll = 5 * time.Millisecond
)

// bootRecord is the file that tells a boot from a restart. The journal cannot, because an agent without checks writes
// none. The field's name is a JSON key on disk.
type bootRecord struct {
	Epoch string // in which an agent last began to serve
}

func bootRecordPath(dataDir string) string {
	return filepath.Join(datadir.Path(dataDir, "local"), "boot")
}

// awaitCatalogAfterBoot returns when the agent may serve its catalog.
func (a *Agent) awaitCatalogAfterBoot() {
	cfg := a.config()
	epoch := a.epoch()

	// An agent without an address can reach no server. It leaves the wait to the agent that replaces it.
	if cfg.DataDir == "" || epoch == "" || cfg.Waits() {
		return
	}

	path := bootRecordPath(cfg.DataDir)
	var last bootRecord
	err := checkedjson.Read(path, &last)

	hasBooted := true // also if the record is damaged, because the usual cause is a power cut
	switch {
	case errors.Is(err, os.ErrNotExist): // the first start, or an upgrade from a release without the file
		hasBooted = false
	case err != nil:
		atomicfile.GiveUp(a.logs.Logger, path, "whether the host has booted since the agent last ran", err)
	case last.Epoch == epoch:
		return
	}

	if hasBooted && a.node.State.Snapshot().HasSinglePrimary() {
		a.awaitCurrentSinceStart()
	}

	// The record follows the wait, so that an agent which crashes during it waits again. A busy disk must not add to it.
	a.background("boot record", func(context.Context) {
		if err := checkedjson.Write(path, bootRecord{Epoch: epoch}); err != nil {
			a.logs.Warn("cannot record this boot, so the agent may take its next restart for a boot, or its next boot for a restart",
				"file", path, "error", err)
		}
	})
}

// awaitCurrentSinceStart waits until the catalog has been current at some time since the agent started, but at most for
// maxBootWait.
func (a *Agent) awaitCurrentSinceStart() {
	a.logs.Info("the host has booted and a service uses single_primary, so DNS and HTTP wait for a current catalog", "limit", maxBootWait)

	for began := time.Now(); time.Since(began) < maxBootWait; time.Sleep(bootPoll) {
		// It is not enough to have caught up with a server, because that server may be booting too.
		if a.node.IsCurrent() && a.node.Age() <= time.Since(a.started) {
			return
		}
	}

	a.logs.Warn("no current catalog since the boot; the agent answers from its saved one, which may name a former primary",
		"waited", maxBootWait)
}
