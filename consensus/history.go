package consensus

import (
	"encoding/json"
	"fmt"
	"slices"

	"muster/catalog"

	"github.com/hashicorp/raft"
)

// keyHistory holds the history of the state in the stable store. A server must know it before its state is complete,
// because it may be asked for its vote before that.
const keyHistory = "muster/history"

// loadHistory reads the history that was kept.
func loadHistory(s raft.StableStore) (*catalog.History, error) {
	text, err := note(s, keyHistory)
	if err != nil || text == "" {
		return &catalog.History{}, err
	}
	h := &catalog.History{}
	if err := json.Unmarshal([]byte(text), h); err != nil {
		return nil, fmt.Errorf("history in the stable store: %w", err)
	}
	return h, nil
}

// History returns the history that this replica knew last. After a start, the state may still be behind it.
func (r *Replica) History() catalog.History { return *r.history.Load() }

// keepHistory brings the kept history in line with the state. The fsm calls it after each change.
// Survivors of a recovery share a lineage, but each has its own origin until it installs the leader's snapshot.
func (r *Replica) keepHistory() {
	now := r.state.Snapshot().History()
	if was := r.history.Load(); now.Level == 0 || was != nil && was.Level == now.Level && was.Lineage == now.Lineage && slices.Equal(was.Origins, now.Origins) {
		return
	}
	text, err := json.Marshal(now)
	if err == nil {
		err = r.fuse.write("write history", func() error { return r.stores.Load().stable.Set([]byte(keyHistory), text) })
	}
	if err != nil {
		r.log.Error("history not kept", "error", err) // the fuse has stopped the replica
		return
	}
	r.history.Store(&now)
}

// speaks reports whether a peer knows the second form of the hello.
func (r *Replica) speaks(id string) bool {
	return r.cfg.Level(id) > 0 || r.history.Load().Level > 0
}

// old returns why a peer that tells nothing of its history is refused. Until every server of the cluster
// knows about histories, nobody is.
func (r *Replica) old() error {
	if r.history.Load().Level == 0 {
		return nil
	}
	return fmt.Errorf("a server of an older version, which does not tell its history")
}

// judge decides whether raft messages may be exchanged with a peer, and notes it.
func (r *Replica) judge(peer card) (own card, apart *Separation) {
	own = r.card()
	apart = compare(own, peer)
	r.separate(peer.ID, apart)
	if apart != nil && overruled(own, peer) && r.isVoter(peer.ID) {
		r.Quarantine(fmt.Errorf("the other servers elected a leader without the restore that this server holds (history %.8s)", own.History.Lineage))
	}
	return own, apart
}

// isVoter reports whether a server has a vote in this server's configuration.
func (r *Replica) isVoter(id string) bool {
	return slices.ContainsFunc(r.Servers(), func(s Server) bool { return s.ID == id && s.Voter })
}

// separate notes that a peer must be kept apart from this server, or with nil that it need not.
func (r *Replica) separate(peer string, apart *Separation) {
	r.apartMu.Lock()
	was := r.apart[peer]
	if apart == nil {
		delete(r.apart, peer)
	} else {
		r.apart[peer] = *apart
	}
	n := len(r.apart)
	r.apartMu.Unlock()
	r.cfg.Metrics.Separated(n)
	switch {
	case apart != nil && was.Reason != apart.Reason:
		r.log.Error("server has another history: no votes and no log entries are exchanged with it", "id", peer, "reason", apart.Reason, "remedy", Remedy)
	case apart == nil && was.Reason != "":
		r.log.Info("server shares the history of this one again", "id", peer)
	}
}

// Remedy says how a server with another history joins the cluster.
const Remedy = "on the server whose data you can do without: save what you need (muster snapshot save -stale FILE, muster kv export -stale), " +
	"stop the agent, move the directory raft out of its data directory, start the agent; it then joins with the cluster's data"

// Separations returns the servers that this one exchanges no raft messages with, and why.
func (r *Replica) Separations() []Separation {
	r.apartMu.Lock()
	defer r.apartMu.Unlock()
	var all []Separation
	for _, s := range r.apart {
		all = append(all, s)
	}
	return all
}

// SetAside has this replica refuse fresh reads and writes for a reason, and serve them again with nil. The agent calls it when most servers
// have another history. Stale reads go on, so that the data can be saved.
func (r *Replica) SetAside(reason error) {
	if reason == nil {
		r.aside.Store(nil)
		return
	}
	r.aside.Store(&reason)
}

// outsider returns why this replica was set aside, nil if it was not.
func (r *Replica) outsider() error {
	if reason := r.aside.Load(); reason != nil {
		return *reason
	}
	return nil
}
