package raftnet

import (
	"time"

	"github.com/hashicorp/raft"
)

// fastPathPollInterval is how often a waiting heartbeat checks whether it may take the fast path.
const fastPathPollInterval = 10 * time.Millisecond

// routeHeartbeat passes a heartbeat to raft's fast path if it changes neither the term nor the role, and otherwise to
// raft's main loop.
//
// The fast path runs beside the main loop, so that a follower answers while it writes to its disk. But raft also lets it
// raise the term (hashicorp/raft issue 695). If s1 first hears of its successor s2 by a heartbeat, its main loop still
// leads, and appends the next write under the term of s2. s2 has another entry with that index and term. Raft takes the
// two for the same, and the servers' data differs for good.
//
// A heartbeat that waits for the main loop takes the fast path as soon as it may. After an election, a slow disk stores
// the term, a vote and the first entries. The new leader would step down if its heartbeat waited for all three.
func (t *Transport) routeHeartbeat(rpc raft.RPC, fastPath func(raft.RPC)) {
	term := rpc.Command.(*raft.AppendEntriesRequest).Term

	for !t.cfg.Replica.FollowsIn(term) {
		select {
		case t.rpcs <- rpc:
			return
		case <-t.done:
			return
		case <-time.After(fastPathPollInterval):
		}
	}

	fastPath(rpc)
}
