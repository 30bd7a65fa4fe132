package consensus

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog/pkg/notify"
)

// statusInterval is how often metrics are updated and a failed attempt to establish leadership is retried.
const statusInterval = time.Second

// run supervises raft until Close or a failure. It pauses raft whenever the disk is full.
func (r *Replica) run(node *raft.Raft) {
	for node != nil {
		r.monitor(node)
		if r.paused() == nil {
			break
		}
		node = r.waitForSpace(node)
	}
	if r.Err() != nil {
		r.halt()
		r.publishLeadership(false)
		r.updateMetrics(r.raft.Load())
	}
}

// monitor handles the events of one raft instance until Close, a failure or a pause.
func (r *Replica) monitor(node *raft.Raft) {
	tick := time.NewTicker(statusInterval)
	defer tick.Stop()
	r.leaderTimer.Reset(r.cfg.HeartbeatTimeout)
	defer r.leaderTimer.Stop()
	for {
		select {
		case leading := <-node.LeaderCh():
			r.leaderTimer.Reset(r.cfg.HeartbeatTimeout)
			// The channel keeps only the latest value, so a quick loss and gain shows as true twice. syncLeadership
			// compares terms to see that a new barrier is needed.
			if !leading {
				r.clearLeaderTerm(node)
			}
			r.syncLeadership(node)
		case <-r.leaderChanges:
			r.cfg.Metrics.LeaderChanged()
		case <-r.stallChanged:
			if r.paused() != nil {
				return
			}
			r.syncLeadership(node)
		case <-r.progress.changed:
			r.progress.checkReady(node)
			r.progress.resolvePendingCommit(node)
			continue
		case <-r.leaderTimer.C:
			r.leaderTimer.Reset(r.checkLeaderTimeout(node))
			continue
		case <-tick.C:
			r.leaderTimer.Reset(r.checkLeaderTimeout(node)) // the election rank may have changed
			r.checkDiskSpeed(node)
			r.clearLostIndex(node)
			r.progress.checkReady(node)
			r.syncLeadership(node)
		case <-r.Failed():
			return
		case <-r.stop:
			return
		}
		r.updateMetrics(node)
	}
}

// syncLeadership establishes leadership if raft has elected this replica, and publishes the result.
func (r *Replica) syncLeadership(node *raft.Raft) {
	fresh := node.State() == raft.Leader && !r.isEstablishedLeader(node) && r.establish(node)
	r.refreshLeaderStatus()
	r.publishLeadership(r.isEstablishedLeader(node))
	if fresh {
		r.updateOwnAddress(node)
	}
}

// establish commits a barrier, so that all entries of earlier terms are applied before this replica acts as leader.
// It also raises a level that is too low. If it fails, the next event or tick retries.
//
// It does nothing during a transfer. The target runs for election with the log that it has, and the barrier would make
// every other log longer. The target would lose, and the cluster would have no leader until the next election.
func (r *Replica) establish(node *raft.Raft) bool {
	if r.transfers.isElecting() {
		return false
	}

	term, stalls := node.CurrentTerm(), r.watchdog.Stalls()
	if err := r.call(context.Background(), func(node *raft.Raft) error { return node.Barrier(0).Error() }); err != nil {
		r.log.Debug("leadership not established", "term", term, "error", err)
		return false
	}
	if err := r.reachMinLevel(); err != nil {
		r.log.Warn("cannot raise the cluster's level, so this server does not lead yet", "term", term, "error", err)
		return false
	}
	// Raft answers barriers even if the FSM has halted.
	if r.Err() != nil || node.State() != raft.Leader || node.CurrentTerm() != term {
		return false
	}
	r.leaderTerm.Store(term)
	if r.watchdog.Stalls() != stalls {
		r.leaderTerm.Store(0) // see onDiskStall
		return false
	}
	r.progress.markReady()
	return true
}

// updateOwnAddress updates this server's address in the raft configuration if it has changed. In a single-server
// cluster, nobody else can.
func (r *Replica) updateOwnAddress(node *raft.Raft) {
	for _, s := range node.GetConfiguration().Configuration().Servers {
		if s.ID != raft.ServerID(r.cfg.ID) || s.Address == raft.ServerAddress(r.cfg.Address) {
			continue
		}
		err := r.call(context.Background(), func(node *raft.Raft) error {
			return node.AddVoter(s.ID, raft.ServerAddress(r.cfg.Address), 0, 0).Error()
		})
		if err != nil {
			r.log.Warn("own address not updated in the raft configuration", "old", s.Address, "new", r.cfg.Address, "error", err)
		}
	}
}

// isEstablishedLeader reports whether this replica is the leader of the current term, has applied all earlier terms, is
// not transferring leadership, and has a working disk.
func (r *Replica) isEstablishedLeader(node *raft.Raft) bool {
	return node.State() == raft.Leader && r.leaderTerm.Load() == node.CurrentTerm() && !r.transfers.isElecting() &&
		!r.watchdog.Stalled() && r.Err() == nil
}

// ReplicatesTo reports whether this replica is raft's leader in term and follower is in its configuration. Raft can
// call it before Start has stored the raft instance.
func (r transportHost) ReplicatesTo(term uint64, follower raft.ServerID) bool {
	node := r.raft.Load()
	if node == nil || node.State() != raft.Leader || node.CurrentTerm() != term {
		return false
	}
	for _, s := range node.GetConfiguration().Configuration().Servers {
		if s.ID == follower {
			return true
		}
	}
	return false
}

// FollowsIn implements [raftnet.Replica]. Raft can call it before Start has stored the raft instance.
func (r transportHost) FollowsIn(term uint64) bool {
	node := r.raft.Load()
	return node != nil && node.State() == raft.Follower && node.CurrentTerm() == term
}

// publishLeadership puts the latest value on the Leading channel. It never blocks, because it is the only sender and
// first removes any unread value. Only run calls it, and Close after run has returned.
func (r *Replica) publishLeadership(leading bool) {
	if r.published == leading {
		return
	}
	r.published = leading
	select {
	case <-r.leading:
	default:
	}
	r.leading <- leading
	if leading {
		r.log.Info("leadership gained", "term", r.leaderTerm.Load())
	} else {
		r.log.Info("leadership ended")
	}
}

// Leading returns a channel that reports when leadership is gained or lost. When it reports true, all earlier commits
// are applied. It keeps only the latest value, supports one reader, sends nothing until leadership is first gained, and
// is never closed.
func (r *Replica) Leading() <-chan bool { return r.leading }

// IsLeader reports whether this replica is the leader and serves default reads.
func (r *Replica) IsLeader() bool {
	node := r.raft.Load()
	return node != nil && r.isEstablishedLeader(node)
}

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
		node := r.raft.Load()
		return leaderStatus{leader: r.Leader(), established: node != nil && r.isEstablishedLeader(node)}
	})
}

// LeaderWatch returns the leader's host:port, or "" if it is unknown, and a channel that is closed at the next change.
// The channel may also close without a change of address. A caller that calls again each time it closes misses nothing.
func (r *Replica) LeaderWatch() (addr string, changed <-chan struct{}) {
	s, changed := r.leaderStatus.watch()
	return s.leader, changed
}
