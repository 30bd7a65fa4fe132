package config

import "time"

// Raft is the settings of a server's raft member.
type Raft struct {
	RaftMultiplier        int           `key:"performance.raft_multiplier"`       // scales raft's timeouts, 1 to 10; 1 is the quickest
	RaftSnapshotThreshold uint64        `key:"raft_snapshot_threshold" least:"1"` // log entries after which a snapshot is made
	RaftSnapshotInterval  time.Duration `key:"raft_snapshot_interval" least:"1s"` // how often that is looked at
	RaftTrailingLogs      uint64        `key:"raft_trailing_logs" least:"1"`      // log entries kept behind a snapshot for servers that lag
}

const (
	maxRaftMultiplier = 10
	raftProtocol      = 3 // the only one there is
)

func defaultRaft() Raft {
	return Raft{RaftMultiplier: 1, RaftSnapshotThreshold: 16384, RaftSnapshotInterval: 30 * time.Second, RaftTrailingLogs: 10240}
}

func (b *builder) raft() {
	if b.others.RaftProtocol != raftProtocol {
		b.problem("raft_protocol", "is %d and cannot be changed", raftProtocol)
	}
	switch n := &b.cfg.RaftMultiplier; {
	case *n == 0:
		*n = defaultRaft().RaftMultiplier // as in Consul
	case *n < 1 || *n > maxRaftMultiplier:
		b.problem("performance.raft_multiplier", "%d is outside 1..%d", *n, maxRaftMultiplier)
	}
}
