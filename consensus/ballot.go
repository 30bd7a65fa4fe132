package consensus

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"muster/consensus/disk"

	"github.com/hashicorp/raft"
)

// voteGuard prevents the election of a leader that lacks committed entries.
//
// Raft assumes that a server never forgets its log or its votes. A server whose directory was emptied, repaired or
// replaced by an old copy has forgotten both. So at startup each server asks the other voters what is committed before
// it takes part in an election.
type voteGuard struct {
	mu sync.Mutex
	// required holds the entries that a leader must have, keyed by the ID of the server that reported them. Their terms
	// are upper bounds.
	required    map[string]Position
	maxPeerTerm uint64        // this server may have cast and forgotten votes up to this term
	allowed     chan struct{} // closed when this server may vote
	isAllowed   bool          // allowed is closed
	// excluded is set if, at startup, the cluster had been recovered without this server and had a leader. Without it,
	// lost servers that return together would elect a second leader. A message from a leader with this server's history
	// clears it.
	excluded atomic.Bool
}

// lostEntriesKey is the key in voteGuard.required for the entries that this server lost in a log repair.
const lostEntriesKey = ""

func newVoteGuard() *voteGuard {
	return &voteGuard{required: map[string]Position{}, allowed: make(chan struct{})}
}

// Lacks reports whether a log that ends at p cannot contain the given committed entry. A log that ends in a later term
// contains every entry committed before that term, however short it is.
func (p Position) Lacks(entry Position) bool { return p.Index < entry.Index && p.Term <= entry.Term }

// require records that a leader must have an entry. It replaces the previous report from the same source.
func (b *voteGuard) require(source string, entry Position) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.required[source] = entry
}

// observeTerm records the term that a peer was in when this server started.
func (b *voteGuard) observeTerm(term uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.maxPeerTerm = max(b.maxPeerTerm, term)
}

// highestMissing returns the highest required index that a log ending at last lacks, or 0. The caller holds mu.
func (b *voteGuard) highestMissing(last Position) (index uint64) {
	for _, entry := range b.required {
		if last.Lacks(entry) {
			index = max(index, entry.Index)
		}
	}
	return index
}

// loadLostIndex requires the entries that this server lost in a log repair, because it may have acknowledged them.
func (b *voteGuard) loadLostIndex(s raft.StableStore) error {
	index, err := number(s, disk.KeyLostIndex)
	if err != nil {
		return err
	}
	term, err := number(s, keyRaftTerm)
	b.require(lostEntriesKey, Position{index, term})
	return err
}

// lostEntry returns the last entry lost in a log repair. Its index is 0 if nothing is missing.
func (b *voteGuard) lostEntry() Position {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.required[lostEntriesKey]
}

// clearLostIndex drops the requirement of loadLostIndex once the log has regained all lost entries that were committed.
// That is also the case when the log ends exactly at the leader's commit index, in the leader's term.
func (r *Replica) clearLostIndex(m *raft.Raft) {
	lost := r.votes.lostEntry()
	if lost.Index == 0 {
		return
	}
	if last := r.lastEntry(m); last.Index == 0 || last.Lacks(lost) && last != (Position{r.leaderCommit.Load(), m.CurrentTerm()}) {
		return
	}
	err := r.fuse.write("record that the log is complete", func() error { return r.stores.Load().Stable.Set([]byte(disk.KeyLostIndex), nil) })
	if err == nil { // the store reports write errors
		r.votes.require(lostEntriesKey, Position{})
		r.log.Info("the repaired log has all committed entries again", "last_lost", lost.Index)
	}
}

func (b *voteGuard) allowVoting() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.isAllowed {
		b.isAllowed = true
		close(b.allowed)
	}
}

// candidate holds the relevant fields of a vote request.
type candidate struct {
	term uint64
	last Position // end of its log
}

// checkVote returns why a server whose log ends at last must refuse its vote to c. Nil leaves the decision to raft.
func (b *voteGuard) checkVote(c candidate, last Position) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if index := b.highestMissing(c.last); index > 0 {
		return fmt.Errorf("its log ends at %d, and %d is committed", c.last.Index, index)
	}
	if index := b.highestMissing(last); index > 0 && c.term <= b.maxPeerTerm {
		return fmt.Errorf("this server lacks entries up to %d and may have voted in term %d already", index, c.term)
	}
	return nil
}

var errExcluded = errors.New("this server does not stand for election: the cluster was recovered or restored without it, and has a leader")

// ExcludedByRecovery reports whether this server has no leader and starts no election because the cluster was recovered
// or restored without it.
func (r *Replica) Superseded() bool { return r.votes.excluded.Load() && r.Leader() == "" }

// checkCandidacy returns why a server whose log ends at last must not become leader, or nil.
func (b *voteGuard) checkCandidacy(last Position) error {
	if b.excluded.Load() {
		return errExcluded
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if index := b.highestMissing(last); index > 0 {
		return fmt.Errorf("this server does not stand for election: its log ends at %d, and %d is committed", last.Index, index)
	}
	return nil
}

const (
	queryInterval = 50 * time.Millisecond
	queryTimeout  = time.Second // per peer and attempt
)

// queryVoters asks all other voters what is committed, and then allows voting.
//
// Voting starts as soon as all have answered and none knows a leader, or else after a heartbeat timeout. By then, a
// leader that relied on this server's promise not to vote has lost its lease. Unreachable peers are retried until this
// server has caught up with a leader.
func (r *Replica) queryVoters(m *raft.Raft) {
	defer r.votes.allowVoting()
	missing := map[string]string{} // address by ID
	for _, s := range r.Servers() {
		if s.Voter && s.ID != r.cfg.ID {
			missing[s.ID] = s.Address
		}
	}
	if len(missing) == 0 || m.LastIndex() <= 1 { // the only voter, or just bootstrapped
		return
	}
	late := time.AfterFunc(r.cfg.HeartbeatTimeout, r.votes.allowVoting)
	defer late.Stop()
	peerHasLeader := false
	for len(missing) > 0 && !r.Ready() {
		type answer struct {
			id   string
			card *Handshake
		}
		answers := make(chan answer, len(missing))
		for id, addr := range missing {
			go func() { answers <- answer{id, r.queryPeer(id, addr)} }()
		}
		for range len(missing) {
			a := <-answers
			if a.card == nil {
				continue
			}
			delete(missing, a.id)
			peerHasLeader = peerHasLeader || a.card.Leader
			own := r.Local()
			if compareHistories(own, *a.card) == nil {
				r.votes.require(a.id, a.card.Committed())
				r.votes.observeTerm(a.card.Term)
			} else if _, later := a.card.History.From(own.History.Lineage); later && a.card.Leader {
				r.votes.excluded.Store(true)
				r.log.Warn(errExcluded.Error(), "id", a.id)
			}
		}
		select {
		case <-time.After(queryInterval):
		case <-r.stop:
			return
		case <-r.failed:
			return
		}
	}
	if peerHasLeader || r.Ready() { // the leader's lease relies on this server not voting yet
		select {
		case <-r.votes.allowed:
		case <-r.stop:
		}
	}
}

// queryPeer returns a peer's handshake, or nil if the peer is unreachable or too old to send one.
func (r *Replica) queryPeer(id, addr string) *Handshake {
	if !r.Supported(id) {
		return nil
	}
	own := r.Local()
	answer, err := r.stream.ask(id, addr, hello{to: id, handshake: &own, queryOnly: true}, queryTimeout)
	if err != nil {
		return nil
	}
	r.recordConflict(id, compareHistories(own, answer.Card))
	return &answer.Card
}

// AdmitVoteRequest implements [raftnet.RPCFilter].
func (r *Replica) AdmitVoteRequest(rpc raft.RPC) bool {
	c, transfer, refuse := parseVoteRequest(rpc)
	if refuse == nil {
		return true
	}
	if !transfer {
		select {
		case <-r.votes.allowed:
		case <-r.stop:
			return true // raft answers it while shutting down
		}
	}
	m := r.raft.Load()
	if m == nil {
		return true
	}
	err := r.votes.checkVote(c, r.lastEntry(m))
	if err == nil && m.LastIndex() == 0 {
		err = r.checkEmptyLogVote(c)
	}
	if err != nil {
		logf := r.raftLog.Warn
		if m.LastIndex() > c.last.Index { // routine: raft would refuse this vote too
			logf = r.raftLog.Info
		}
		logf("vote refused", "reason", err)
		refuse(m.CurrentTerm())
		return false
	}
	return true
}

// parseVoteRequest reads a vote or pre-vote request. refuse answers it negatively, and is nil for other RPCs.
func parseVoteRequest(rpc raft.RPC) (c candidate, transfer bool, refuse func(term uint64)) {
	switch req := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		return candidate{req.Term, Position{req.LastLogIndex, req.LastLogTerm}}, req.LeadershipTransfer, func(term uint64) {
			rpc.Respond(&raft.RequestVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term}, nil)
		}
	case *raft.RequestPreVoteRequest:
		return candidate{req.Term, Position{req.LastLogIndex, req.LastLogTerm}}, false, func(term uint64) {
			rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term}, nil)
		}
	}
	return candidate{}, false, nil
}

// keyFirstVote marks a server that first voted during its cluster's bootstrap, when it had nothing to forget.
const keyFirstVote = "muster/founding"

// checkEmptyLogVote returns why a server with an empty log must not vote. Such servers elect the first leader of a new
// cluster. At any later time, a voter with an empty log has lost its entries and its votes.
func (r *Replica) checkEmptyLogVote(c candidate) error {
	stable := r.stores.Load().Stable
	mark, err := note(stable, keyFirstVote)
	switch {
	case err != nil:
		return fmt.Errorf("read %s: %w", keyFirstVote, err)
	case mark != "":
		return nil
	case c.last.Index > 1:
		return errors.New("this server has no data: it votes once it has caught up with a leader")
	}
	return r.fuse.write("mark first vote", func() error { return stable.Set([]byte(keyFirstVote), []byte("1")) })
}
