package config

import (
	"testing"
	"time"
)

func TestHeartbeatTimeouts(t *testing.T) {
	const ms = time.Millisecond

	for _, c := range []struct {
		name       string
		raft       Raft
		own, least time.Duration
	}{
		{"by default, the lease allows for servers with a multiplier of 1", defaultRaft(), 1200 * ms, 600 * ms},
		{"a multiplier of 1", Raft{RaftMultiplier: 1}, 600 * ms, 600 * ms},
		{"a multiplier of 5", Raft{RaftMultiplier: 5}, 3000 * ms, 3000 * ms},
	} {
		if own, least := c.raft.HeartbeatTimeouts(); own != c.own || least != c.least {
			t.Errorf("%s: %v and %v, want %v and %v", c.name, own, least, c.own, c.least)
		}
	}
}
