package config

import (
	"path/filepath"
	"time"
)

// Raft holds a server's raft settings.
type Raft struct {
	RaftMultiplier        int           `key:"performance.raft_multiplier"`       // scales raft's timeouts, from 1 (fastest) to 10; 0: not set
	RaftSnapshotThreshold uint64        `key:"raft_snapshot_threshold" least:"1"` // log entries between snapshots
	RaftSnapshotInterval  time.Duration `key:"raft_snapshot_interval" least:"1s"` // how often the threshold is checked
	RaftTrailingLogs      uint64        `key:"raft_trailing_logs" least:"1"`      // log entries kept after a snapshot, for lagging servers
}

const (
	maxRaftMultiplier = 10
	raftProtocol      = 3 // the only supported version
)

func defaultRaft() Raft {
	return Raft{RaftSnapshotThreshold: 16384, RaftSnapshotInterval: 30 * time.Second, RaftTrailingLogs: 10240}
}

func (b *builder) raft() {
	if b.extra.RaftProtocol != raftProtocol {
		b.problem("raft_protocol", "is %d and cannot be changed", raftProtocol)
	}
	if n := b.cfg.RaftMultiplier; n < 0 || n > maxRaftMultiplier { // 0 means the default, as in Consul
		b.problem("performance.raft_multiplier", "%d is outside 1..%d", n, maxRaftMultiplier)
	}
}

// heartbeatUnit is raft's heartbeat timeout at a raft_multiplier of 1.
const heartbeatUnit = 600 * time.Millisecond

// HeartbeatTimeouts returns how long this server waits for its leader, and the least time for which the others do.
//
// By default a server waits for two units, because virtual machines often freeze for up to a second. But a server
// with a raft_multiplier of 1 waits for one. A leader that relied on two would still answer reads after such servers have
// replaced it.
func (r Raft) HeartbeatTimeouts() (own, least time.Duration) {
	if r.RaftMultiplier == 0 {
		return 2 * heartbeatUnit, heartbeatUnit
	}

	timeout := time.Duration(r.RaftMultiplier) * heartbeatUnit
	return timeout, timeout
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
