package config

import (
	"path/filepath"
	"time"
)

// Raft holds a server's raft settings.
type Raft struct {
	RaftMultiplier        int           `key:"performance.raft_multiplier"`       // scales raft's timeouts, from 1 (fastest) to 10
	RaftSnapshotThreshold uint64        `key:"raft_snapshot_threshold" least:"1"` // log entries between snapshots
	RaftSnapshotInterval  time.Duration `key:"raft_snapshot_interval" least:"1s"` // how often the threshold is checked
	RaftTrailingLogs      uint64        `key:"raft_trailing_logs" least:"1"`      // log entries kept after a snapshot, for lagging servers
}

const (
	maxRaftMultiplier = 10
	raftProtocol      = 3 // the only supported version
)

func defaultRaft() Raft {
	return Raft{RaftMultiplier: 1, RaftSnapshotThreshold: 16384, RaftSnapshotInterval: 30 * time.Second, RaftTrailingLogs: 10240}
}

func (b *builder) raft() {
	if b.extra.RaftProtocol != raftProtocol {
		b.problem("raft_protocol", "is %d and cannot be changed", raftProtocol)
	}
	switch n := &b.cfg.RaftMultiplier; {
	case *n == 0:
		*n = defaultRaft().RaftMultiplier // as in Consul
	case *n < 1 || *n > maxRaftMultiplier:
		b.problem("performance.raft_multiplier", "%d is outside 1..%d", *n, maxRaftMultiplier)
	}
}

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
