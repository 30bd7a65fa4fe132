package consensus

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// guard decides which messages get to raft and which raft may send. The replica implements it.
type guard interface {
	// admit reports whether raft gets a vote request. Otherwise it has answered it. It may wait for the survey.
	admit(raft.RPC) bool
	// heed returns why raft must not get a message of a leader.
	heed(raft.RPC) error
	// stand returns why this server must not ask for votes with a log that ends at an entry.
	stand(last position) error
}

// pass gives an incoming message to raft, unless the guard stops it. Vote requests wait elsewhere, so that
// messages of a leader do not wait behind them.
func (w *wire) pass(rpc raft.RPC) {
	switch rpc.Command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest:
		w.work.Go(func() {
			if w.guard.admit(rpc) {
				w.deliver(named(rpc))
			}
		})
		return
	case *raft.AppendEntriesRequest, *raft.InstallSnapshotRequest:
		if err := w.guard.heed(rpc); err != nil {
			rpc.Respond(nil, err)
			return
		}
	}
	if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
		// Raft would commit up to the end of the own log. Only the entries up to those of this message are known to be the leader's.
		req.LeaderCommitIndex = min(req.LeaderCommitIndex, lastOf(req))
	}
	w.deliver(rpc)
}

func (w *wire) deliver(rpc raft.RPC) {
	select {
	case w.rpcs <- rpc:
	case <-w.done:
	}
}

// named has a vote request name its candidate by id and address. Raft remembers its vote by what stands there. By the address alone,
// two servers that exchange their addresses could both get the vote of one term.
func named(rpc raft.RPC) raft.RPC {
	if req, ok := rpc.Command.(*raft.RequestVoteRequest); ok && len(req.ID) > 0 {
		again := *req
		again.Addr = []byte(meant(raft.ServerID(req.ID), raft.ServerAddress(req.Addr)))
		rpc.Command = &again
	}
	return rpc
}

// DecodePeer implements raft.Transport. It knows the form that named writes.
func (w *wire) DecodePeer(b []byte) raft.ServerAddress {
	if _, addr, err := whom(raft.ServerAddress(b)); err == nil {
		return raft.ServerAddress(addr)
	}
	return w.NetworkTransport.DecodePeer(b)
}

// stand implements guard.
func (r *Replica) stand(last position) error { return r.ballot.stand(last) }

// heed implements guard. A leader whose log lacks an entry that this server has applied has another history. Raft would delete
// the entry from the log, but not from the state, and the servers would differ for good. If a majority has elected that
// leader, this server goes into quarantine.
func (r *Replica) heed(rpc raft.RPC) error {
	leader, term, entries := leadersEntries(rpc)
	if len(entries) == 0 {
		return nil
	}
	<-r.launched // the state is complete then
	m := r.raft.Load()
	if m == nil || term < m.CurrentTerm() {
		return nil
	}
	commit := r.confirmedIndex(m)
	// Logs that agree on an entry agree on all before it, so the last one that is committed here decides.
	entries = slices.DeleteFunc(entries, func(e position) bool { return e.index > commit })
	if len(entries) == 0 || !r.contradicts(entries[len(entries)-1]) {
		return nil
	}
	fork := &Separation{leader, fmt.Sprintf("the leader's log lacks entries from %d on, which are committed on this server up to %d", entries[len(entries)-1].index, commit)}
	r.separate(fork.Peer, fork)
	if r.isVoter(leader) {
		r.Quarantine(fork)
	} else { // a server that a recovery has removed: its next connection compares histories again
		r.stream.hangUp("")
	}
	return fork
}

// leadersEntries returns the sender and the term of a leader's message, and the entries that it shows to be in the leader's log, in order.
func leadersEntries(rpc raft.RPC) (leader string, term uint64, entries []position) {
	switch req := rpc.Command.(type) {
	case *raft.InstallSnapshotRequest:
		return string(req.ID), req.Term, []position{{req.LastLogIndex, req.LastLogTerm}}
	case *raft.AppendEntriesRequest:
		if req.PrevLogEntry > 0 {
			entries = append(entries, position{req.PrevLogEntry, req.PrevLogTerm})
		}
		for _, l := range req.Entries {
			entries = append(entries, position{l.Index, l.Term})
		}
		return string(req.ID), req.Term, entries
	}
	return "", 0, nil
}

// contradicts reports whether this server has another entry in the place of a leader's.
func (r *Replica) contradicts(entry position) bool {
	var own raft.Log
	found := r.entry(entry.index, &own) == nil
	if found && own.Term == entry.term {
		return false
	}
	if s := r.newestSnapshot(); entry.index <= s.Index {
		return entry.term > s.Term // terms never fall along a log
	}
	return found
}
