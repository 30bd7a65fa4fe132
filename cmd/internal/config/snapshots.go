package config

import (
	"path/filepath"
	"time"
)

// SnapshotAgent is the snapshots that the leader makes by itself.
type SnapshotAgent struct {
	Interval  time.Duration `key:"interval"`         // between snapshots; 0: none are made
	Retain    int           `key:"retain" least:"1"` // the newest so many are kept
	Directory string        `key:"directory"`        // where; every server has one of its own. Empty when none are made
}

// minSnapshotInterval keeps a server from spending its disk on snapshots.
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
