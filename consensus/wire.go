package consensus

import (
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// wire is raft's transport. It listens in on what leaders say, knows whom the own messages
// reach, and spreads the news of commits faster than raft does.
type wire struct {
	*raft.NetworkTransport
	heard func(*raft.AppendEntriesRequest)               // called with each message of a leader, before raft gets it
	leads func(term uint64, follower raft.ServerID) bool // whether this replica leads a term, and has that follower
	guard guard

	rpcs   chan raft.RPC
	done   chan struct{}
	once   sync.Once
	work   sync.WaitGroup
	newest atomic.Pointer[position] // the last committed entry that the state got to see

	contacts contacts
	outages  *outages

	mu    sync.Mutex
	lines map[*pipeline]struct{}
	sent  map[raft.ServerID]raft.AppendEntriesRequest // what follows the last entries that a follower took outside of a pipeline

	// Set before raft starts.
	hangUp func(id string)            // closes all connections to a member
	last   func() uint64              // the last entry of the own log
	safe   func(commit uint64) uint64 // how much of a commit others may hear
	voted  func(took time.Duration)   // called when a server has granted its vote
}

// position is that of an entry in the log. Only the leader of a term makes entries of it.
type position struct{ index, term uint64 }

func newWire(t *raft.NetworkTransport, log *slog.Logger, heard func(*raft.AppendEntriesRequest), leads func(uint64, raft.ServerID) bool, guard guard) *wire {
	w := &wire{
		guard:            guard,
		NetworkTransport: t, outages: newOutages(log), heard: heard, leads: leads,
		rpcs: make(chan raft.RPC), done: make(chan struct{}),
		lines: map[*pipeline]struct{}{}, sent: map[raft.ServerID]raft.AppendEntriesRequest{},
	}
	w.newest.Store(&position{})
	w.work.Go(w.relay)
	return w
}

// Consumer implements raft.Transport.
func (w *wire) Consumer() <-chan raft.RPC { return w.rpcs }

func (w *wire) relay() {
	for {
		select {
		case rpc := <-w.NetworkTransport.Consumer():
			if a, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
				w.heard(a)
			}
			w.pass(rpc)
		case <-w.done:
			return
		}
	}
}

// Close implements raft.WithClose. Raft calls it when its goroutines have ended.
func (w *wire) Close() error {
	w.once.Do(func() { close(w.done) })
	err := w.NetworkTransport.Close()
	w.work.Wait()
	return err
}

// AppendEntries implements raft.Transport. When entries do not reach a follower, the call
// fails only after [wire.untilReached]. When a heartbeat gets no answer in time, all other calls to the follower
// end, too: the time that a snapshot may take grows with its size, up to hours.
func (w *wire) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sent := time.Now()
	req.LeaderCommitIndex = w.safe(req.LeaderCommitIndex)
	err := w.NetworkTransport.AppendEntries(id, meant(id, addr), req, resp)
	w.outages.note(id, addr, err)
	switch {
	case err == nil && resp.Success:
		w.contacts.note(id, req.Term, sent, lastOf(req))
		if !isHeartbeat(req) {
			w.mu.Lock()
			w.sent[id] = after(req)
			w.mu.Unlock()
		}
	case err == nil:
	case !isHeartbeat(req):
		w.untilReached(id, req.Term)
	case time.Since(sent) >= callTime:
		w.hangUp(string(id))
	}
	return err
}

// InstallSnapshot implements raft.Transport. See AppendEntries for what happens when it fails.
func (w *wire) InstallSnapshot(id raft.ServerID, addr raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	sent := time.Now()
	err := w.NetworkTransport.InstallSnapshot(id, meant(id, addr), req, resp, data)
	switch {
	case err != nil:
		w.untilReached(id, req.Term)
	case resp.Success:
		w.contacts.note(id, req.Term, sent, req.LastLogIndex)
	}
	return err
}

// RequestVote implements raft.Transport.
func (w *wire) RequestVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := w.guard.stand(position{req.LastLogIndex, req.LastLogTerm}); err != nil {
		return err
	}
	sent := time.Now()
	err := w.NetworkTransport.RequestVote(id, meant(id, addr), req, resp)
	if err == nil && resp.Granted {
		w.voted(time.Since(sent))
	}
	w.outages.note(id, addr, err)
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (w *wire) RequestPreVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := w.guard.stand(position{req.LastLogIndex, req.LastLogTerm}); err != nil {
		return err
	}
	err := w.NetworkTransport.RequestPreVote(id, meant(id, addr), req, resp)
	w.outages.note(id, addr, err)
	return err
}

// TimeoutNow implements raft.Transport.
func (w *wire) TimeoutNow(id raft.ServerID, addr raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return w.NetworkTransport.TimeoutNow(id, meant(id, addr), req, resp)
}

// AppendEntriesPipeline implements raft.Transport. Raft opens a pipeline once a follower has taken entries, and may have nothing
// to send for a while. So the pipeline goes on from those entries, and tells at once if they have been committed since.
func (w *wire) AppendEntriesPipeline(id raft.ServerID, addr raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := w.NetworkTransport.AppendEntriesPipeline(id, meant(id, addr))
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	p := newPipeline(inner, id, w, w.sent[id])
	w.lines[p] = struct{}{}
	p.news <- struct{}{}
	return p, nil
}

// committed has the pipelines tell followers that an entry is committed.
func (w *wire) committed(at position) {
	w.newest.Store(&at)
	w.mu.Lock()
	defer w.mu.Unlock()
	for p := range w.lines {
		select {
		case p.news <- struct{}{}:
		default:
		}
	}
}

// hasLines reports whether there is a pipeline to any follower.
func (w *wire) hasLines() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.lines) > 0
}

func (w *wire) forget(p *pipeline) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.lines, p)
}
