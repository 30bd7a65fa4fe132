package raftnet

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
)

// nudgeDelay is how long a nudge waits for one of raft's own messages to carry the commit index. A busy leader
// therefore sends almost no nudges.
const nudgeDelay = 2 * time.Millisecond

// quietTime is the time without commits after which a nudge does not wait, because no such message is likely.
const quietTime = 10 * time.Millisecond

// pipeline wraps raft's replication pipeline to one follower.
//
// Raft sends a new commit index with the next entries, or after its commit timeout. That timeout must be long, because
// it costs a message even when nothing has changed. So the pipeline sends a nudge after each commit: the empty
// AppendEntries request that raft would send next.
//
// The pipeline also closes itself when the follower rejects a request. Raft stops reading responses at that point, and
// could block forever on its next send, even during shutdown.
type pipeline struct {
	raft.AppendPipeline
	to        raft.ServerID
	transport *Transport
	responses chan raft.AppendFuture
	committed chan struct{}
	awaited   chan struct{} // see [Transport.Hurry]
	done      chan struct{}
	once      sync.Once
	err       error

	// sending is a lock around sends and next. It is a channel because a send can block for seconds, and tests in
	// virtual time cannot advance while a goroutine waits for a mutex.
	sending chan struct{}
	next    raft.AppendEntriesRequest // the empty request that follows the last one sent
}

// newPipeline wraps inner. next is the empty request that follows what the follower has already accepted.
func newPipeline(inner raft.AppendPipeline, to raft.ServerID, t *Transport, next raft.AppendEntriesRequest) *pipeline {
	p := &pipeline{
		AppendPipeline: inner, to: to, transport: t, next: next,
		responses: make(chan raft.AppendFuture), committed: make(chan struct{}, 1), done: make(chan struct{}),
		awaited: make(chan struct{}, 1), sending: make(chan struct{}, 1),
	}
	t.work.Go(p.relay)
	t.work.Go(p.nudgeLoop)
	return p
}

// maxBacklog is how many unsent entries make raft leave the pipeline. In a pipeline, raft sends at most 64 entries per
// write or commit timeout, so a backlog drains slowly. Outside of one, it sends batches back to back.
const maxBacklog = 256

var errBacklog = errors.New("the follower lags too far behind for a pipeline")

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if p.transport.cfg.Replica.LastIndex() > lastIndexOf(req)+maxBacklog {
		return nil, errBacklog
	}
	req.LeaderCommitIndex = p.transport.cfg.Replica.ClampCommit(req.LeaderCommitIndex)
	p.sending <- struct{}{}
	defer func() { <-p.sending }()
	f, err := p.AppendPipeline.AppendEntries(req, resp)
	if err == nil {
		p.next = emptyRequestAfter(req)
	}
	return f, err
}

// emptyRequestAfter returns the request that follows req if there are no more entries.
func emptyRequestAfter(req *raft.AppendEntriesRequest) raft.AppendEntriesRequest {
	next := *req
	next.Entries = nil
	if n := len(req.Entries); n > 0 {
		next.PrevLogEntry, next.PrevLogTerm = req.Entries[n-1].Index, req.Entries[n-1].Term
	}
	return next
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

// relay records responses and passes them to raft.
func (p *pipeline) relay() {
	for {
		select {
		case f := <-p.AppendPipeline.Consumer():
			good := f.Response().Success
			if good {
				p.transport.contacts.record(p.to, f.Request().Term, f.Start(), lastIndexOf(f.Request()))
			}
			select {
			case p.responses <- f:
			case <-p.done:
				return
			}
			if !good {
				p.Close()
				return
			}
		case <-p.done:
			return
		}
	}
}

func (p *pipeline) nudgeLoop() {
	delay := time.NewTimer(nudgeDelay)
	defer delay.Stop()
	var lastCommit time.Time
	for {
		select {
		case <-p.committed:
			if time.Since(lastCommit) >= quietTime {
				p.nudge()
			}
			lastCommit = time.Now()
			delay.Reset(nudgeDelay) // while commits follow each other, their entries carry the index
		case <-p.awaited:
			p.nudge()
		case <-delay.C:
			p.nudge()
		case <-p.done:
			return
		}
	}
}

// nudge sends the newest commit index, unless the follower already has it.
func (p *pipeline) nudge() {
	p.sending <- struct{}{}
	defer func() { <-p.sending }()
	req, ok := nudgeRequest(&p.next, *p.transport.lastCommit.Load())
	if !ok {
		return
	}
	if _, err := p.AppendPipeline.AppendEntries(req, &raft.AppendEntriesResponse{}); err == nil {
		p.next = *req
	} // on error the pipeline is broken, and raft's next send finds out
}

// nudgeRequest returns the request that announces a commit, or false if none is needed or safe.
//
// The committed entry must have been sent already and must be from the pipeline's term. Then this server created it,
// and the follower got that very entry. A pipeline can briefly outlive its term, and an entry committed later may
// differ from the one in the follower's log.
func nudgeRequest(next *raft.AppendEntriesRequest, commit logstore.Position) (*raft.AppendEntriesRequest, bool) {
	if commit.Term != next.Term || commit.Index <= next.LeaderCommitIndex || commit.Index > next.PrevLogEntry {
		return nil, false
	}
	req := *next
	req.LeaderCommitIndex = commit.Index
	return &req, true
}

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.once.Do(func() {
		close(p.done)
		p.transport.removePipeline(p)
		p.err = p.AppendPipeline.Close()
	})
	return p.err
}
