package raftnet

import (
	"go.uber.org/goleak"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// unreached is the wire of a leader of term 3 whose follower "f" was last heard at this moment.
func unreached() (w *Transport, leads *atomic.Bool) {
	leads = &atomic.Bool{}
	leads.Store(true)
	w = &Transport{done: make(chan struct{}), cfg: Config{
		ReplicatesTo: func(term uint64, f raft.ServerID) bool { return leads.Load() && term == 3 && f == "f" },
	}}
	w.contacts.record("f", 3, time.Now(), 0)
	return w, leads
}

func TestUntilReached(t *testing.T) {
	const after = 2 * time.Second
	for _, tc := range []struct {
		name string
		end  func(w *Transport, leads *atomic.Bool)
	}{
		{"a heartbeat gets through", func(w *Transport, _ *atomic.Bool) { w.contacts.record("f", 3, time.Now(), 0) }},
		{"the term is over", func(_ *Transport, leads *atomic.Bool) { leads.Store(false) }},
		{"raft has ended", func(w *Transport, _ *atomic.Bool) { close(w.done) }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, leads := unreached()
				began := time.Now()
				<-time.After(time.Second)
				go func() {
					<-time.After(after)
					w.contacts.record("other", 3, time.Now(), 0)
					w.contacts.record("f", 2, time.Now(), 0)
				}()
				time.AfterFunc(2*after, func() { tc.end(w, leads) })
				w.awaitReachable("f", 3)
				if took := time.Since(began); took < 2*after || took > 2*after+2*time.Second {
					t.Errorf("it took %v", took)
				}
			})
		})
	}
}

// Each failure doubles the time for which raft sends nothing to a follower. Even after an hour that is about a second.
func TestFailuresAreFew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := unreached()
		<-time.After(time.Second)
		failures, longest := 0, time.Duration(0)
		for began := time.Now(); time.Since(began) < time.Hour; failures++ {
			call := time.Now()
			w.awaitReachable("f", 3)
			longest = max(longest, time.Since(call))
		}
		if failures > 10 || longest > time.Hour {
			t.Errorf("%d failures, the longest call took %v", failures, longest)
		}
	})
}

// TestVoteAfterAddressExchange has two candidates ask for the vote of one term under the same address.
func TestVoteAfterAddressExchange(t *testing.T) {
	vote := func(id, addr string) *raft.RequestVoteRequest {
		rpc := withCandidateID(raft.RPC{Command: &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ID: []byte(id), Addr: []byte(addr)}}})
		return rpc.Command.(*raft.RequestVoteRequest)
	}
	first, second := vote("a", "10.0.0.1:8300"), vote("b", "10.0.0.1:8300")
	if string(first.Addr) == string(second.Addr) {
		t.Error("raft takes both for one candidate")
	}
	if addr := (&Transport{}).DecodePeer(first.Addr); addr != "10.0.0.1:8300" {
		t.Errorf("raft sees the address %s", addr)
	}
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
