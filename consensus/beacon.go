package consensus

import (
	"sync"

	"muster/catalog/pkg/notify"
)

// leaderNotifier holds the current leader status and signals changes. refresh reads the status under the lock, so
// concurrent callers cannot publish a stale value.
type leaderNotifier struct {
	mu      sync.Mutex
	status  leaderStatus
	changed notify.Notifier
}

type leaderStatus struct {
	leader      string // host:port, or "" if unknown
	established bool   // this replica is the established leader
}

func (n *leaderNotifier) refresh(now func() leaderStatus) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if s := now(); s != n.status {
		n.status = s
		n.changed.Notify()
	}
}

func (n *leaderNotifier) watch() (leaderStatus, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.status, n.changed.Changed()
}

// refreshLeaderStatus publishes the current leader status. It may be called from raft's goroutines.
func (r *Replica) refreshLeaderStatus() {
	r.leaderStatus.refresh(func() leaderStatus {
		m := r.raft.Load()
		return leaderStatus{leader: r.Leader(), established: m != nil && r.isEstablishedLeader(m)}
	})
}

// LeaderWatch returns the leader's host:port, or "" if it is unknown, and a channel that is closed at the next change.
// The channel may also close without a change of address. A caller that calls again each time it closes misses nothing.
func (r *Replica) LeaderWatch() (addr string, changed <-chan struct{}) {
	s, changed := r.leaderStatus.watch()
	return s.leader, changed
}
