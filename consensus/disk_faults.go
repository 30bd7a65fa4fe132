package consensus

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog/pkg/wait"
	"muster/consensus/logstore"
)

// pause is a period in which raft is stopped because the disk is full. The stores are closed, and the state remains
// available for stale reads. The replica rejects all RPCs, but learns from them who the leader is.
type pause struct {
	cause     error  // the write error
	condition string // what must be true before the log can be reopened, as text
	since     time.Time
	leader    atomic.Pointer[knownLeader]
}

// knownLeader is the leader that a paused replica last heard from.
type knownLeader struct {
	address raft.ServerAddress
	id      raft.ServerID
	term    uint64
	at      time.Time
}

// paused returns the current pause, or nil while raft is running.
func (r *Replica) paused() *pause { return r.pause.Load() }

// Paused returns why this replica temporarily cannot write to its disk, or nil. It resumes by itself once the cause is
// gone. Stale reads still work.
func (r *Replica) Paused() error {
	if p := r.paused(); p != nil {
		return p.err()
	}
	return nil
}

func (p *pause) err() error { return fmt.Errorf("%w until %s: %w", errPaused, p.condition, p.cause) }

// onWriteError pauses the replica after a transient write error and fails it after any other. Raft's goroutines call
// it.
func (r *Replica) onWriteError(err error) {
	switch {
	case r.paused() != nil: // endPause checks for it
		return
	case !logstore.IsTransient(err) || !r.store.RaftRunning():
		r.fail(err)
		return
	}
	p := &pause{cause: err, condition: logstore.ResumeCondition(err, r.cfg.Dir), since: time.Now()}
	if node := r.raft.Load(); node != nil && node.State() != raft.Leader {
		address, id := node.LeaderWithID()
		p.observeLeader(address, id, node.CurrentTerm())
	}
	r.pause.Store(p)
	r.watchdog.Hold()
	r.cfg.Metrics.DiskFull(true)
	r.log.Error("log cannot be written: this server leaves the cluster until "+p.condition+", and answers from what it knows", "error", err)
}

// waitForSpace stops raft, waits until the log is writable, and returns a new raft instance. It returns nil if the
// replica is closed or fails.
func (r *Replica) waitForSpace(node *raft.Raft) *raft.Raft {
	p := r.paused()
	r.publishLeadership(false)
	r.stopRaft(node)
	if last := node.LastContact(); !last.IsZero() {
		r.priorContact.Store(last.UnixNano())
	}
	if err := r.store.CloseBackend(); err != nil {
		r.log.Warn("cannot close the raft log", "error", err)
	}
	r.stream.Reconnect() // to learn who the leader is
	backoff := wait.Backoff{Min: time.Second, Max: 5 * time.Second}
	for r.rejectRPCs(node, p, backoff.Next()) {
		next, err := r.resume()
		switch {
		case err == nil:
			return next
		case !logstore.IsTransient(err):
			r.fail(fmt.Errorf("the log cannot be used again after the disk was full: %w", err))
			return nil
		}
		r.raftLog.Warn("log still cannot be written", "error", err) // throttled
	}
	return nil
}

// resume reopens the store and starts raft.
func (r *Replica) resume() (*raft.Raft, error) {
	if err := r.store.Reopen(); err != nil {
		return nil, err
	}
	r.raftStarted = time.Now()
	node, err := r.launch()
	if err != nil {
		return nil, errors.Join(err, r.store.CloseBackend())
	}
	r.endPause()
	if err := r.electImmediately(node); err != nil {
		r.log.Warn("cannot start the election early", "error", err)
	}
	return node, nil
}

func (r *Replica) endPause() {
	r.watchdog.Release()
	p := r.pause.Swap(nil)
	r.cfg.Metrics.DiskFull(false)
	r.refreshLeaderStatus()
	r.log.Warn("log can be written again: this server rejoins the cluster", "after", time.Since(p.since).Round(time.Millisecond))
	if err := r.store.Err(); err != nil { // onWriteError ignored it during the pause
		r.onWriteError(err)
	}
}

// rejectRPCs rejects incoming RPCs for the given time. It returns false if the replica is closed.
func (r *Replica) rejectRPCs(node *raft.Raft, p *pause, d time.Duration) bool {
	answer := func(rpc raft.RPC) { p.reject(rpc); r.refreshLeaderStatus() }
	r.transport.SetHeartbeatHandler(answer)
	tick := time.NewTicker(r.cfg.HeartbeatTimeout)
	defer tick.Stop()
	over := time.NewTimer(d)
	defer over.Stop()
	for {
		select {
		case rpc := <-r.transport.Consumer():
			answer(rpc)
		case <-tick.C:
			r.refreshLeaderStatus() // forget a silent leader
			r.updateMetrics(node)
		case <-over.C:
			return true
		case <-r.stop:
			return false
		}
	}
}

// reject answers an RPC with the pause's error, and notes the sender if it is a leader.
func (p *pause) reject(rpc raft.RPC) {
	var reply any
	switch node := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		p.observeLeader(raft.ServerAddress(node.Addr), raft.ServerID(node.ID), node.Term)
		reply = &raft.AppendEntriesResponse{}
	case *raft.InstallSnapshotRequest:
		p.observeLeader(raft.ServerAddress(node.Addr), raft.ServerID(node.ID), node.Term)
		reply = &raft.InstallSnapshotResponse{}
	case *raft.RequestVoteRequest:
		reply = &raft.RequestVoteResponse{}
	case *raft.RequestPreVoteRequest:
		reply = &raft.RequestPreVoteResponse{}
	default:
		reply = &raft.TimeoutNowResponse{}
	}
	rpc.Respond(reply, p.err())
}

func (p *pause) observeLeader(address raft.ServerAddress, id raft.ServerID, term uint64) {
	if known := p.leader.Load(); address != "" && (known == nil || term >= known.term) {
		p.leader.Store(&knownLeader{address, id, term, time.Now()})
	}
}

// leaderWithID returns the last known leader, unless it has been silent for longer than timeout.
func (p *pause) leaderWithID(timeout time.Duration) (raft.ServerAddress, raft.ServerID) {
	known := p.leader.Load()
	if known == nil || time.Since(known.at) > timeout {
		return "", ""
	}
	return known.address, known.id
}

// onDiskStall disconnects from all peers while the disk is stalled, and reconnects afterwards. A leader must then be
// established again: another may have been elected, and raft has not checked its lease yet.
func (r *Replica) onDiskStall(stalled bool) {
	if stalled {
		if node := r.raft.Load(); node != nil {
			r.clearLeaderTerm(node)
		}
		r.stream.Disconnect()
	} else {
		r.stream.Reconnect()
	}
	switch {
	case r.paused() != nil: // full, not hung; onWriteError logs that
	case stalled:
		r.log.Error("disk does not answer: this server disconnects from the others until it does", "dir", r.cfg.Dir, "limit", r.watchdog.Timeout())
	default:
		r.log.Warn("disk answers again: this server rejoins the cluster")
	}
	r.cfg.Metrics.DiskStalled(stalled && r.paused() == nil)
	r.refreshLeaderStatus()
	select {
	case r.stallChanged <- struct{}{}:
	default:
	}
}
