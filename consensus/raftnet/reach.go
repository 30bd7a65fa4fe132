package raftnet

import (
	"time"

	"github.com/hashicorp/raft"
)

const (
	// rpcTimeout bounds one RPC. It must allow for a batch of large entries on a slow link.
	rpcTimeout = 10 * time.Second
	// reachablePollInterval is how often awaitReachable checks the follower.
	reachablePollInterval = 20 * time.Millisecond
)

// awaitReachable delays a failed replication RPC until the follower answers a message sent from now on. Raft backs off
// after each failure, up to ten seconds, even if the follower is back.
//
// The wait also ends when this server loses leadership or the follower is removed. It lasts at most rpcTimeout or the
// follower's silence so far, whichever is longer. So raft counts few failures however long the outage is.
func (t *Transport) awaitReachable(id raft.ServerID, term uint64) {
	began := time.Now()
	limit := time.NewTimer(max(rpcTimeout, t.contacts.Silence(id, term)))
	defer limit.Stop()
	tick := time.NewTicker(reachablePollInterval)
	defer tick.Stop()
	for !t.contacts.RespondedSince(id, term, began) && t.cfg.ReplicatesTo(term, id) {
		select {
		case <-tick.C:
		case <-limit.C:
			return
		case <-t.done:
			return
		}
	}
}

// isHeartbeat reports whether req comes from raft's heartbeat goroutine.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.LeaderCommitIndex+req.PrevLogEntry+uint64(len(req.Entries)) == 0
}

// lastIndexOf returns the index up to which a follower's log matches once it accepts req. It is 0 for a heartbeat.
func lastIndexOf(req *raft.AppendEntriesRequest) uint64 {
	if n := len(req.Entries); n > 0 {
		return req.Entries[n-1].Index
	}
	return req.PrevLogEntry
}
