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

// ballot keeps a server from electing a leader that lacks committed entries, where raft's own rules are not enough: raft
// trusts that a member never forgets its log and its votes. A server whose directory was replaced by an old copy, emptied or
// repaired has forgotten both. So each server asks the other voters after its start which entries are committed,
// before it takes part in an election.
type ballot struct {
	mu sync.Mutex
	// required holds the entries that a leader must have, by the id of the server that reported them. Their terms are upper bounds.
	required map[string]position
	term     uint64        // votes of terms up to here may have been given and forgotten
	open     chan struct{} // closed when this server may vote
	done     bool          // open is closed
	// superseded is set if a recovered cluster was running without this server at its start. Lost servers that
	// return together would otherwise elect a second leader. A message of a leader of its own history clears it.
	superseded atomic.Bool
}

// lostEntries stands in place of a server id for the entries that this server lost when its log was repaired.
const lostEntries = ""

func newBallot() *ballot { return &ballot{required: map[string]position{}, open: make(chan struct{})} }

// lacks reports whether a log that ends at p cannot have a committed entry. A log with a later term has every entry
// that was committed before that term, however short it is.
func (p position) lacks(entry position) bool { return p.index < entry.index && p.term <= entry.term }

// require records that a leader must have an entry. It replaces what the same server reported before.
func (b *ballot) require(source string, entry position) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.required[source] = entry
}

// sawTerm records that another server was in a term when this one started.
func (b *ballot) sawTerm(term uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.term = max(b.term, term)
}

// missing returns the highest required index that a log lacks, 0 if it has all. The caller holds mu.
func (b *ballot) missing(last position) (index uint64) {
	for _, entry := range b.required {
		if last.lacks(entry) {
			index = max(index, entry.index)
		}
	}
	return index
}

// loadLost requires the entries that this server lost when its log was repaired: it may have confirmed them to a leader.
func (b *ballot) loadLost(s raft.StableStore) error {
	index, err := number(s, disk.KeyOwed)
	if err != nil {
		return err
	}
	term, err := number(s, keyRaftTerm)
	b.require(lostEntries, position{index, term})
	return err
}

// lost returns the last entry that a repair has lost; index 0 if none is missing.
func (b *ballot) lost() position {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.required[lostEntries]
}

// regain forgets the entries that a repair has lost, once the log has all of them that were committed. That is also so when the log
// ends exactly at the leader's commit index, in the leader's term.
func (r *Replica) regain(m *raft.Raft) {
	lost := r.ballot.lost()
	if lost.index == 0 {
		return
	}
	if last := r.lastEntry(m); last.index == 0 || last.lacks(lost) && last != (position{r.told.Load(), m.CurrentTerm()}) {
		return
	}
	err := r.fuse.write("record that the log is complete", func() error { return r.stores.Load().stable.Set([]byte(disk.KeyOwed), nil) })
	if err == nil { // the fuse reports an error
		r.ballot.require(lostEntries, position{})
		r.log.Info("the repaired log has all committed entries again", "last_lost", lost.index)
	}
}

// begin lets the server vote.
func (b *ballot) begin() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.done {
		b.done = true
		close(b.open)
	}
}

// request is what a candidate says of itself.
type request struct {
	term uint64
	last position // of its log
}

// refuse returns why a candidate gets no vote from a server whose own log ends at last; nil leaves it to raft.
func (b *ballot) refuse(c request, last position) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if index := b.missing(c.last); index > 0 {
		return fmt.Errorf("its log ends at %d, and %d is committed", c.last.index, index)
	}
	if index := b.missing(last); index > 0 && c.term <= b.term {
		return fmt.Errorf("this server lacks entries up to %d and may have voted in term %d already", index, c.term)
	}
	return nil
}

var errSuperseded = errors.New("this server does not stand for election: the cluster was recovered or restored without it, and has a leader")

// Superseded reports whether this server has no leader and elects none, because the cluster has continued without its data.
func (r *Replica) Superseded() bool { return r.ballot.superseded.Load() && r.Leader() == "" }

// stand returns why a server whose log ends at last must not become leader.
func (b *ballot) stand(last position) error {
	if b.superseded.Load() {
		return errSuperseded
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if index := b.missing(last); index > 0 {
		return fmt.Errorf("this server does not stand for election: its log ends at %d, and %d is committed", last.index, index)
	}
	return nil
}

const (
	surveyEvery = 50 * time.Millisecond
	surveyTime  = time.Second // for one question
)

// survey asks all other voters what is committed. The server votes as soon as all have answered and none knows a leader, at the
// latest after a heartbeat timeout: by then a leader that counted on its promise not to vote has lost its lease. Peers that
// did not answer are asked on until this server has caught up with a leader.
func (r *Replica) survey(m *raft.Raft) {
	defer r.ballot.begin()
	missing := map[string]string{} // address by id
	for _, s := range r.Servers() {
		if s.Voter && s.ID != r.cfg.ID {
			missing[s.ID] = s.Address
		}
	}
	if len(missing) == 0 || m.LastIndex() <= 1 { // alone, or just bootstrapped
		return
	}
	late := time.AfterFunc(r.cfg.HeartbeatTimeout, r.ballot.begin)
	defer late.Stop()
	led := false
	for len(missing) > 0 && !r.Ready() {
		type answer struct {
			id   string
			card *card
		}
		answers := make(chan answer, len(missing))
		for id, addr := range missing {
			go func() { answers <- answer{id, r.ask(id, addr)} }()
		}
		for range len(missing) {
			a := <-answers
			if a.card == nil {
				continue
			}
			delete(missing, a.id)
			led = led || a.card.Leader
			own := r.card()
			if compare(own, *a.card) == nil {
				r.ballot.require(a.id, a.card.committed())
				r.ballot.sawTerm(a.card.Term)
			} else if _, later := a.card.History.From(own.History.Lineage); later && a.card.Leader {
				r.ballot.superseded.Store(true)
				r.log.Warn(errSuperseded.Error(), "id", a.id)
			}
		}
		select {
		case <-time.After(surveyEvery):
		case <-r.stop:
			return
		case <-r.failed:
			return
		}
	}
	if led || r.Ready() { // the leader counts on the promise not to vote
		select {
		case <-r.ballot.open:
		case <-r.stop:
		}
	}
}

// ask returns the card of a peer, nil if it does not answer or does not know the question.
func (r *Replica) ask(id, addr string) *card {
	if !r.speaks(id) {
		return nil
	}
	own := r.card()
	answer, err := r.stream.ask(id, addr, greeting{to: id, card: &own, ask: true}, surveyTime)
	if err != nil {
		return nil
	}
	r.separate(id, compare(own, answer.Card))
	return &answer.Card
}

// admit decides about an incoming vote request. It returns false after it has answered the request itself.
func (r *Replica) admit(rpc raft.RPC) bool {
	c, transfer, refuse := candidacy(rpc)
	if refuse == nil {
		return true
	}
	if !transfer {
		select {
		case <-r.ballot.open:
		case <-r.stop:
			return true // raft answers while it ends
		}
	}
	m := r.raft.Load()
	if m == nil {
		return true
	}
	err := r.ballot.refuse(c, r.lastEntry(m))
	if err == nil && m.LastIndex() == 0 {
		err = r.foundingVote(c)
	}
	if err != nil {
		say := r.hc.Warn
		if m.LastIndex() > c.last.index { // raft would refuse it as well, as it does in many elections
			say = r.hc.Info
		}
		say("vote refused", "reason", err)
		refuse(m.CurrentTerm())
		return false
	}
	return true
}

// candidacy reads a vote request. refuse answers it, and is nil for other messages.
func candidacy(rpc raft.RPC) (c request, transfer bool, refuse func(term uint64)) {
	switch req := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		return request{req.Term, position{req.LastLogIndex, req.LastLogTerm}}, req.LeadershipTransfer, func(term uint64) {
			rpc.Respond(&raft.RequestVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term}, nil)
		}
	case *raft.RequestPreVoteRequest:
		return request{req.Term, position{req.LastLogIndex, req.LastLogTerm}}, false, func(term uint64) {
			rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term}, nil)
		}
	}
	return request{}, false, nil
}

// keyFounding marks a server that had nothing to forget when it was first asked for its vote.
const keyFounding = "muster/founding"

// foundingVote returns why a server without any log entry does not vote. When a cluster is bootstrapped, such servers elect its
// first leader. Later, a voter without entries has lost them, and its votes too.
func (r *Replica) foundingVote(c request) error {
	stable := r.stores.Load().stable
	mark, err := note(stable, keyFounding)
	switch {
	case err != nil:
		return fmt.Errorf("read %s: %w", keyFounding, err)
	case mark != "":
		return nil
	case c.last.index > 1:
		return errors.New("this server has no data: it votes once it has caught up with a leader")
	}
	return r.fuse.write("mark first vote", func() error { return stable.Set([]byte(keyFounding), []byte("1")) })
}
