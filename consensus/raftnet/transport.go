// Package raftnet is the network transport of a raft server.
//
// A [Stream] makes the connections and checks, by a handshake, that each reaches the intended server of the same
// cluster. A [Transport] carries raft's RPCs over it. The server supplies the policy through [Handshaker] and
// [RPCFilter]. DESIGN.md lists the invariants.
package raftnet

import (
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"muster/catalog/pkg/notify"
	"muster/consensus/logstore"
)

// Config connects a Transport to the local raft server. All fields are required.
type Config struct {
	// Logger is for this package, and RaftLogger for the library.
	Logger     *slog.Logger
	RaftLogger hclog.Logger
	Filter     RPCFilter
	Replica    Replica
}

// Replica is the local raft server. Its methods are called concurrently and must not block.
type Replica interface {
	// ObserveAppendEntries sees each inbound request other than a heartbeat, before the filter and raft do.
	ObserveAppendEntries(*raft.AppendEntriesRequest)
	// RecordVoteTime takes the time that a peer took to grant its vote.
	RecordVoteTime(took time.Duration)
	// ReplicatesTo reports whether this server is the leader in term and follower is in its configuration.
	ReplicatesTo(term uint64, follower raft.ServerID) bool
	// FollowsIn reports whether this server is a follower, and term is its current term.
	FollowsIn(term uint64) bool
	// LastIndex returns the last index of the local log.
	LastIndex() uint64
	// ClampCommit lowers a commit index to what followers may be told.
	ClampCommit(commit uint64) uint64
}

// Transport wraps raft's network transport. It filters inbound RPCs, records the followers' responses, and announces
// commits sooner than raft does.
type Transport struct {
	*raft.NetworkTransport
	cfg    Config
	stream *Stream

	rpcs       chan raft.RPC // filtered RPCs for raft
	done       chan struct{} // closed by Close
	once       sync.Once
	work       sync.WaitGroup
	lastCommit atomic.Pointer[logstore.Position] // see NotifyCommit

	contacts Contacts
	outages  *outageLog

	mu        sync.Mutex
	pipelines map[*pipeline]struct{}
	next      map[raft.ServerID]raft.AppendEntriesRequest // the empty request after the last one accepted outside a pipeline
}

// NewTransport starts accepting RPCs on stream.
func NewTransport(stream *Stream, cfg Config) *Transport {
	t := &Transport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: stream, MaxPool: 3, Timeout: rpcTimeout, Logger: cfg.RaftLogger,
		}),
		cfg:       cfg,
		stream:    stream,
		rpcs:      make(chan raft.RPC),
		done:      make(chan struct{}),
		outages:   newOutageLog(cfg.Logger),
		pipelines: map[*pipeline]struct{}{},
		next:      map[raft.ServerID]raft.AppendEntriesRequest{},
	}
	t.lastCommit.Store(&logstore.Position{})
	t.work.Go(t.relay)
	return t
}

// Borrow returns the transport for one raft instance. Raft closes its transport at shutdown, but this one must outlive
// it while the disk is full. onStart is called when raft has loaded its state, before its goroutines start.
func (t *Transport) Borrow(onStart func()) raft.Transport { return borrowed{t, onStart} }

type borrowed struct {
	*Transport
	onStart func()
}

// Close implements raft.WithClose.
func (borrowed) Close() error { return nil }

// SetHeartbeatHandler implements raft.Transport. It is the last thing that raft.NewRaft calls before it starts.
func (b borrowed) SetHeartbeatHandler(fastPath func(raft.RPC)) {
	b.onStart()
	b.Transport.SetHeartbeatHandler(func(rpc raft.RPC) { b.routeHeartbeat(rpc, fastPath) })
}

// Contacts returns the record of the followers' responses.
func (t *Transport) Contacts() *Contacts { return &t.contacts }

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.rpcs }

func (t *Transport) relay() {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			if a, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
				t.cfg.Replica.ObserveAppendEntries(a)
			}
			t.dispatch(rpc)
		case <-t.done:
			return
		}
	}
}

// Close implements raft.WithClose. It closes the stream and waits for the transport's goroutines.
func (t *Transport) Close() error {
	t.once.Do(func() { close(t.done) })
	err := t.NetworkTransport.Close()
	t.work.Wait()
	return err
}

// AppendEntries implements raft.Transport. A failure to replicate is returned only after awaitReachable. A heartbeat
// that times out also aborts all other RPCs to that follower, because a snapshot's timeout grows with its size and can
// be hours.
func (t *Transport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sent := time.Now()
	req.LeaderCommitIndex = t.cfg.Replica.ClampCommit(req.LeaderCommitIndex)
	err := t.NetworkTransport.AppendEntries(id, joinTarget(id, addr), req, resp)
	t.outages.record(id, addr, err)
	switch {
	case err == nil && resp.Success:
		t.contacts.record(id, req.Term, sent, lastIndexOf(req))
		if !isHeartbeat(req) {
			t.mu.Lock()
			t.next[id] = emptyRequestAfter(req)
			t.mu.Unlock()
		}
	case err == nil:
	case !isHeartbeat(req):
		t.awaitReachable(id, req.Term)
	case time.Since(sent) >= rpcTimeout:
		t.stream.closePeer(string(id))
	}
	return err
}

// InstallSnapshot implements raft.Transport. It delays failures as AppendEntries does.
func (t *Transport) InstallSnapshot(id raft.ServerID, addr raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	sent := time.Now()
	err := t.NetworkTransport.InstallSnapshot(id, joinTarget(id, addr), req, resp, data)
	switch {
	case err != nil:
		t.awaitReachable(id, req.Term)
	case resp.Success:
		t.contacts.record(id, req.Term, sent, req.LastLogIndex)
	}
	return err
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := t.cfg.Filter.CheckCandidacy(logstore.Position{Index: req.LastLogIndex, Term: req.LastLogTerm}); err != nil {
		return err
	}
	sent := time.Now()
	err := t.NetworkTransport.RequestVote(id, joinTarget(id, addr), req, resp)
	if err == nil && resp.Granted {
		t.cfg.Replica.RecordVoteTime(time.Since(sent))
	}
	t.outages.record(id, addr, err)
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := t.cfg.Filter.CheckCandidacy(logstore.Position{Index: req.LastLogIndex, Term: req.LastLogTerm}); err != nil {
		return err
	}
	err := t.NetworkTransport.RequestPreVote(id, joinTarget(id, addr), req, resp)
	t.outages.record(id, addr, err)
	return err
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(id raft.ServerID, addr raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return t.NetworkTransport.TimeoutNow(id, joinTarget(id, addr), req, resp)
}

// RequestElection tells a peer to start an election now. It returns immediately, because a frozen peer takes
// rpcTimeout to fail. The channel receives the result of the RPC.
func (t *Transport) RequestElection(id raft.ServerID, addr raft.ServerAddress) <-chan error {
	self := t.stream.cfg.ID
	req := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte(self),
		Addr:            t.EncodePeer(raft.ServerID(self), t.LocalAddr()),
	}}
	result := make(chan error, 1)
	t.work.Go(func() { result <- t.TimeoutNow(id, addr, req, &raft.TimeoutNowResponse{}) })
	return result
}

// AppendEntriesPipeline implements raft.Transport. Raft opens a pipeline after a follower has accepted entries, and may
// then have nothing to send. So the pipeline starts with a nudge, in case those entries were committed meanwhile.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, addr raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, joinTarget(id, addr))
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	p := newPipeline(inner, id, t, t.next[id])
	t.pipelines[p] = struct{}{}
	p.committed <- struct{}{}
	return p, nil
}

// NotifyCommit makes the pipelines tell their followers that an entry is committed. It does not block.
func (t *Transport) NotifyCommit(at logstore.Position) {
	t.lastCommit.Store(&at)
	t.mu.Lock()
	defer t.mu.Unlock()
	for p := range t.pipelines {
		notify.Signal(p.committed)
	}
}

// Hurry sends the last commit without the usual delay, unless later entries are under way. It does not block.
func (t *Transport) Hurry() {
	if t.cfg.Replica.LastIndex() > t.lastCommit.Load().Index {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for p := range t.pipelines {
		notify.Signal(p.awaited)
	}
}

// Pipelines returns the number of open replication pipelines.
func (t *Transport) Pipelines() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.pipelines)
}

func (t *Transport) removePipeline(p *pipeline) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.pipelines, p)
}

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
	start := time.Now()
	limit := time.NewTimer(max(rpcTimeout, t.contacts.Silence(id, term)))
	defer limit.Stop()
	tick := time.NewTicker(reachablePollInterval)
	defer tick.Stop()
	for !t.contacts.RespondedSince(id, term, start) && t.cfg.Replica.ReplicatesTo(term, id) {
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
