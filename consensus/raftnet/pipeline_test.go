package raftnet

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
)

func TestNudgeRequest(t *testing.T) {
	for _, tc := range []struct {
		name             string
		term             uint64 // of the pipeline
		commitSent, sent uint64 // the commit index and the last entry the follower was sent
		commit           logstore.Position
		wantMessage      bool
	}{
		{"news", 3, 10, 12, logstore.Position{Index: 12, Term: 3}, true},
		{"news of an entry before the last", 3, 10, 12, logstore.Position{Index: 11, Term: 3}, true},
		{"no news", 3, 12, 12, logstore.Position{Index: 12, Term: 3}, false},
		{"old news", 3, 12, 12, logstore.Position{Index: 11, Term: 3}, false},
		{"the entry was not sent yet", 3, 10, 12, logstore.Position{Index: 13, Term: 3}, false},
		{"an entry of an earlier term", 3, 10, 12, logstore.Position{Index: 12, Term: 2}, false},
		{"the pipeline outlived its term", 3, 10, 12, logstore.Position{Index: 12, Term: 4}, false},
		{"nothing is committed or sent", 0, 0, 0, logstore.Position{}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			next := &raft.AppendEntriesRequest{Term: tc.term, LeaderCommitIndex: tc.commitSent, PrevLogEntry: tc.sent, PrevLogTerm: tc.term}
			req, ok := nudgeRequest(next, tc.commit)
			if ok != tc.wantMessage {
				t.Fatalf("message: %v", ok)
			}
			if ok && (req.LeaderCommitIndex != tc.commit.Index || req.PrevLogEntry != tc.sent || req.Term != tc.term || next.LeaderCommitIndex != tc.commitSent) {
				t.Errorf("message %+v after %+v", req, next)
			}
		})
	}
}

// fakePipeline hands each request to the test, and gets its responses from the test.
type fakePipeline struct {
	sent    chan *raft.AppendEntriesRequest
	answers chan raft.AppendFuture
	closed  chan struct{}
}

type fakeFuture struct {
	raft.AppendFuture
	req     *raft.AppendEntriesRequest
	success bool
	start   time.Time
}

func (f *fakeFuture) Request() *raft.AppendEntriesRequest { return f.req }
func (f *fakeFuture) Start() time.Time                    { return f.start }
func (f *fakeFuture) Response() *raft.AppendEntriesResponse {
	return &raft.AppendEntriesResponse{Success: f.success}
}

var errFakeClosed = errors.New("closed")

func (f *fakePipeline) AppendEntries(req *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	select {
	case f.sent <- req:
		return nil, nil
	case <-f.closed:
		return nil, errFakeClosed
	}
}
func (f *fakePipeline) Consumer() <-chan raft.AppendFuture { return f.answers }
func (f *fakePipeline) Close() error                       { close(f.closed); return nil }

func newFakePipeline() (*fakePipeline, *pipeline, *Transport) {
	inner := &fakePipeline{make(chan *raft.AppendEntriesRequest), make(chan raft.AppendFuture), make(chan struct{})}
	tr := &Transport{pipelines: map[*pipeline]struct{}{}, cfg: Config{Replica: fakeReplica{}}}
	tr.lastCommit.Store(&logstore.Position{})
	p := newPipeline(inner, "f", tr, raft.AppendEntriesRequest{})
	tr.pipelines[p] = struct{}{}
	return inner, p, tr
}

func entries(term uint64, indexes ...uint64) []*raft.Log {
	var logs []*raft.Log
	for _, i := range indexes {
		logs = append(logs, &raft.Log{Index: i, Term: term})
	}
	return logs
}

func TestNudge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner, p, tr := newFakePipeline()
		send := func(commit uint64, logs []*raft.Log) {
			go p.AppendEntries(&raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 4, PrevLogTerm: 1, LeaderCommitIndex: commit, Entries: logs}, nil)
			<-inner.sent
		}
		quiet := func(why string) {
			t.Helper()
			select {
			case req := <-inner.sent:
				t.Errorf("%s: sent %+v", why, req)
			case <-time.After(time.Second):
			}
		}
		send(4, entries(2, 5, 6, 7))
		tr.NotifyCommit(logstore.Position{Index: 6, Term: 2})
		began := time.Now()
		if req := <-inner.sent; req.LeaderCommitIndex != 6 || req.PrevLogEntry != 7 || req.PrevLogTerm != 2 || len(req.Entries) != 0 || time.Since(began) > nudgeDelay {
			t.Errorf("after %v: %+v", time.Since(began), req)
		}
		tr.NotifyCommit(logstore.Position{Index: 6, Term: 2})
		quiet("the follower knows")
		tr.NotifyCommit(logstore.Position{Index: 6, Term: 2}) // ends the quiet time
		synctest.Wait()
		tr.NotifyCommit(logstore.Position{Index: 7, Term: 2})
		send(7, nil)
		quiet("raft was quicker")
		for range 2 {
			if err := p.Close(); err != nil || len(tr.pipelines) != 0 {
				t.Errorf("the transport keeps a closed pipeline (%v)", err)
			}
		}
		tr.NotifyCommit(logstore.Position{Index: 8, Term: 2})
		tr.work.Wait()
	})
}

func TestNudgeWaitsOnlyAtABusyLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner, p, tr := newFakePipeline()
		defer p.Close()
		for i, tc := range []struct {
			name        string
			pause, want time.Duration
			hurry       bool
		}{
			{name: "after a quiet time", pause: quietTime},
			{name: "soon after another commit", pause: 2 * nudgeDelay, want: nudgeDelay},
			{name: "the same, but a writer waits", pause: 2 * nudgeDelay, hurry: true},
		} {
			time.Sleep(tc.pause)
			index := tr.cfg.Replica.LastIndex() + uint64(i) + 1
			go p.AppendEntries(&raft.AppendEntriesRequest{Term: 2, LeaderCommitIndex: index - 1, Entries: entries(2, index)}, nil)
			<-inner.sent
			began := time.Now()
			tr.NotifyCommit(logstore.Position{Index: index, Term: 2})
			if tc.hurry {
				tr.Hurry()
			}
			if req := <-inner.sent; req.LeaderCommitIndex != index || time.Since(began) != tc.want {
				t.Errorf("%s: commit %d after %v, want %d after %v", tc.name, req.LeaderCommitIndex, time.Since(began), index, tc.want)
			}
		}
	})
}

// Raft stops reading responses at the first rejection, and may be blocked in a send.
func TestRejectionClosesThePipeline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner, p, tr := newFakePipeline()
		sent := time.Now()
		inner.answers <- &fakeFuture{req: &raft.AppendEntriesRequest{Term: 2}, success: true, start: sent}
		if f := <-p.Consumer(); !f.Response().Success || !tr.contacts.RespondedSince("f", 2, sent) {
			t.Error("a good answer was lost")
		}
		blocked := make(chan error)
		go func() {
			_, err := p.AppendEntries(&raft.AppendEntriesRequest{Term: 2}, nil)
			blocked <- err
		}()
		<-time.After(time.Second) // let the send block
		inner.answers <- &fakeFuture{req: &raft.AppendEntriesRequest{Term: 2}, start: time.Now()}
		if f := <-p.Consumer(); f.Response().Success || tr.contacts.RespondedSince("f", 2, time.Now()) {
			t.Error("a rejection counts as a contact")
		}
		if err := <-blocked; err != errFakeClosed {
			t.Errorf("the message that was waiting: %v", err)
		}
		tr.work.Wait()
	})
}
