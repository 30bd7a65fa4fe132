package consensus

import (
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Transport is raft's transport. It listens in on what leaders say, knows whom the own messages
// reach, and spreads the news of commits faster than raft does.
type Transport struct {
	*raft.NetworkTransport
	heard  func(*raft.AppendEntriesRequest)               // called with each message of a leader, before raft gets it
	leads  func(term uint64, follower raft.ServerID) bool // whether this replica leads a term, and has that follower
	filter RPCFilter

	rpcs       chan raft.RPC
	done       chan struct{}
	once       sync.Once
	work       sync.WaitGroup
	lastCommit atomic.Pointer[Position] // the last committed entry that the state got to see

	contacts Contacts
	outages  *outageLog

	mu        sync.Mutex
	pipelines map[*pipeline]struct{}
	next      map[raft.ServerID]raft.AppendEntriesRequest // what follows the last entries that a follower took outside of a pipeline

	// Set before raft starts.
	hangUp func(id string)            // closes all connections to a member
	last   func() uint64              // the last entry of the own log
	safe   func(commit uint64) uint64 // how much of a commit others may hear
	voted  func(took time.Duration)   // called when a server has granted its vote
}

// Position identifies a log entry. Within one cluster it is unique, because only a term's leader creates entries in
// that term.
type Position struct{ Index, Term uint64 }

func newWire(t *raft.NetworkTransport, log *slog.Logger, heard func(*raft.AppendEntriesRequest), leads func(uint64, raft.ServerID) bool, guard RPCFilter) *Transport {
	w := &Transport{
		filter:           guard,
		NetworkTransport: t, outages: newOutageLog(log), heard: heard, leads: leads,
		rpcs: make(chan raft.RPC), done: make(chan struct{}),
		pipelines: map[*pipeline]struct{}{}, next: map[raft.ServerID]raft.AppendEntriesRequest{},
	}
	w.lastCommit.Store(&Position{})
	w.work.Go(w.relay)
	return w
}

// Consumer implements raft.Transport.
func (w *Transport) Consumer() <-chan raft.RPC { return w.rpcs }

func (w *Transport) relay() {
	for {
		select {
		case rpc := <-w.NetworkTransport.Consumer():
			if a, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
				w.heard(a)
			}
			w.dispatch(rpc)
		case <-w.done:
			return
		}
	}
}

// Close implements raft.WithClose. It closes the stream and waits for the transport's goroutines.
func (w *Transport) Close() error {
	w.once.Do(func() { close(w.done) })
	err := w.NetworkTransport.Close()
	w.work.Wait()
	return err
}

// AppendEntries implements raft.Transport. A failure to replicate is returned only after awaitReachable. A heartbeat
// that times out also aborts all other RPCs to that follower, because a snapshot's timeout grows with its size and can
// be hours.
func (w *Transport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sent := time.Now()
	req.LeaderCommitIndex = w.safe(req.LeaderCommitIndex)
	err := w.NetworkTransport.AppendEntries(id, joinTarget(id, addr), req, resp)
	w.outages.record(id, addr, err)
	switch {
	case err == nil && resp.Success:
		w.contacts.record(id, req.Term, sent, lastIndexOf(req))
		if !isHeartbeat(req) {
			w.mu.Lock()
			w.next[id] = emptyRequestAfter(req)
			w.mu.Unlock()
		}
	case err == nil:
	case !isHeartbeat(req):
		w.awaitReachable(id, req.Term)
	case time.Since(sent) >= rpcTimeout:
		w.hangUp(string(id))
	}
	return err
}

// InstallSnapshot implements raft.Transport. It delays failures as AppendEntries does.
func (w *Transport) InstallSnapshot(id raft.ServerID, addr raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	sent := time.Now()
	err := w.NetworkTransport.InstallSnapshot(id, joinTarget(id, addr), req, resp, data)
	switch {
	case err != nil:
		w.awaitReachable(id, req.Term)
	case resp.Success:
		w.contacts.record(id, req.Term, sent, req.LastLogIndex)
	}
	return err
}

// RequestVote implements raft.Transport.
func (w *Transport) RequestVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := w.filter.CheckCandidacy(Position{req.LastLogIndex, req.LastLogTerm}); err != nil {
		return err
	}
	sent := time.Now()
	err := w.NetworkTransport.RequestVote(id, joinTarget(id, addr), req, resp)
	if err == nil && resp.Granted {
		w.voted(time.Since(sent))
	}
	w.outages.record(id, addr, err)
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (w *Transport) RequestPreVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := w.filter.CheckCandidacy(Position{req.LastLogIndex, req.LastLogTerm}); err != nil {
		return err
	}
	err := w.NetworkTransport.RequestPreVote(id, joinTarget(id, addr), req, resp)
	w.outages.record(id, addr, err)
	return err
}

// TimeoutNow implements raft.Transport.
func (w *Transport) TimeoutNow(id raft.ServerID, addr raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return w.NetworkTransport.TimeoutNow(id, joinTarget(id, addr), req, resp)
}

// AppendEntriesPipeline implements raft.Transport. Raft opens a pipeline after a follower has accepted entries, and may
// then have nothing to send. So the pipeline starts with a nudge, in case those entries were committed meanwhile.
func (w *Transport) AppendEntriesPipeline(id raft.ServerID, addr raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := w.NetworkTransport.AppendEntriesPipeline(id, joinTarget(id, addr))
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	p := newPipeline(inner, id, w, w.next[id])
	w.pipelines[p] = struct{}{}
	p.committed <- struct{}{}
	return p, nil
}

// NotifyCommit makes the pipelines tell their followers that an entry is committed. It does not block.
func (w *Transport) NotifyCommit(at Position) {
	w.lastCommit.Store(&at)
	w.mu.Lock()
	defer w.mu.Unlock()
	for p := range w.pipelines {
		select {
		case p.committed <- struct{}{}:
		default:
		}
	}
}

// hasLines reports whether there is a pipeline to any follower.
func (w *Transport) hasLines() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.pipelines) > 0
}

func (w *Transport) removePipeline(p *pipeline) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.pipelines, p)
}
