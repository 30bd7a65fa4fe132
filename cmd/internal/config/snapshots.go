package config

import (
	"path/filepath"
	"time"
)

// SnapshotAgent configures the leader's periodic snapshots.
type SnapshotAgent struct {
	Interval  time.Duration `key:"interval"`         // between snapshots; 0 turns them off
	Retain    int           `key:"retain" least:"1"` // number of snapshots to keep
	Directory string        `key:"directory"`        // local to each server; defaults to "snapshots" in the data directory
}

// minSnapshotInterval keeps snapshots from saturating the disk.
const minSnapshotInterval = time.Second

func (b *builder) snapshots() {
	to := &b.cfg.SnapshotAgent
	if to.Interval != 0 && to.Interval < minSnapshotInterval {
		b.problem("snapshot_agent.interval", "%v is less than the minimum, %v", to.Interval, minSnapshotInterval)
	}
	switch {
	case to.Interval == 0 || to.Directory != "":
	case b.cfg.DevMode:
		b.problem("snapshot_agent.interval", "needs a directory to keep snapshots in: with -dev there is no data_dir")
	case b.cfg.DataDir != "":
		to.Directory = filepath.Join(b.cfg.DataDir, "snapshots")
	}
}
