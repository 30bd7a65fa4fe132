package raftnet

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/hashicorp/raft"
)

// leaderTransport returns the transport of a leader in term 3 whose follower "f" has just responded.
func leaderTransport() (tr *Transport, leads *atomic.Bool) {
	leads = &atomic.Bool{}
	leads.Store(true)
	tr = &Transport{done: make(chan struct{}), cfg: Config{Replica: fakeReplica{leads: leads}}}
	tr.contacts.record("f", 3, time.Now(), 0)
	return tr, leads
}

func TestAwaitReachable(t *testing.T) {
	const after = 2 * time.Second
	for _, tc := range []struct {
		name string
		end  func(tr *Transport, leads *atomic.Bool)
	}{
		{"a heartbeat gets through", func(tr *Transport, _ *atomic.Bool) { tr.contacts.record("f", 3, time.Now(), 0) }},
		{"the term is over", func(_ *Transport, leads *atomic.Bool) { leads.Store(false) }},
		{"raft has ended", func(tr *Transport, _ *atomic.Bool) { close(tr.done) }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tr, leads := leaderTransport()
				began := time.Now()
				<-time.After(time.Second)
				go func() {
					<-time.After(after)
					tr.contacts.record("other", 3, time.Now(), 0)
					tr.contacts.record("f", 2, time.Now(), 0)
				}()
				time.AfterFunc(2*after, func() { tc.end(tr, leads) })
				tr.awaitReachable("f", 3)
				if took := time.Since(began); took < 2*after || took > 2*after+2*time.Second {
					t.Errorf("it took %v", took)
				}
			})
		})
	}
}

// Each failure doubles raft's backoff. After an outage of an hour, that must still be only about a second.
func TestFailuresAreFew(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	synctest.Test(t, func(t *testing.T) {
		tr, _ := leaderTransport()
		<-time.After(time.Second)
		failures, longest := 0, time.Duration(0)
		for began := time.Now(); time.Since(began) < time.Hour; failures++ {
			call := time.Now()
			tr.awaitReachable("f", 3)
			longest = max(longest, time.Since(call))
		}
		if failures > 10 || longest > time.Hour {
			t.Errorf("%d failures, the longest call took %v", failures, longest)
		}
	})
}

// Two candidates ask for the vote of one term from the same address.
func TestVoteAfterAddressExchange(t *testing.T) {
	vote := func(id, addr string) *raft.RequestVoteRequest {
		rpc := withCandidateID(raft.RPC{Command: &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ID: []byte(id), Addr: []byte(addr)}}})
		return rpc.Command.(*raft.RequestVoteRequest)
	}
	first, second := vote("a", "10.0.0.1:8300"), vote("b", "10.0.0.1:8300")
	if string(first.Addr) == string(second.Addr) {
		t.Error("raft cannot distinguish the two candidates")
	}
	if addr := (&Transport{}).DecodePeer(first.Addr); addr != "10.0.0.1:8300" {
		t.Errorf("raft sees the address %s", addr)
	}
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeReplica has a log up to index 7. While it leads, it replicates to f in term 3.
type fakeReplica struct {
	Replica
	leads *atomic.Bool
}

func (fakeReplica) LastIndex() uint64                { return 7 }
func (fakeReplica) ClampCommit(commit uint64) uint64 { return commit }

func (r fakeReplica) ReplicatesTo(term uint64, f raft.ServerID) bool {
	return r.leads.Load() && term == 3 && f == "f"
}
