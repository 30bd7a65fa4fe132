package consensus

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/consensus/logstore"
	"muster/metrics"
)

// keyAncestry holds the state's ancestry in the stable store. A server needs it before its state is loaded, because it
// can be asked for its vote earlier.
const keyAncestry = "muster/history"

// lineageRecord has this server's ancestry as it is saved, and the peers whose lineage conflicts with it. It is safe for
// concurrent use.
type lineageRecord struct {
	store   *logstore.Store
	log     *slog.Logger
	metrics *metrics.Raft

	ancestry atomic.Pointer[catalog.Ancestry] // never nil

	mu        sync.Mutex
	conflicts map[string]*seenConflict // by node ID
}

// seenConflict is a conflict, and the timer that forgets it.
type seenConflict struct {
	LineageConflict
	expiry *time.Timer
}

// conflictLifetime is how long a conflict counts after it was last seen. Raft keeps calling its peers, so a lasting one
// is seen again and again. A peer that was wiped or removed never calls to say that the conflict is over.
const conflictLifetime = 5 * time.Minute

// loadLineageRecord reads the ancestry from the stable store. It is zero if none is saved.
func loadLineageRecord(store *logstore.Store, log *slog.Logger, m *metrics.Raft) (*lineageRecord, error) {
	text, err := store.Backend().Value(keyAncestry)
	if err != nil {
		return nil, err
	}

	var ancestry catalog.Ancestry
	if text != "" {
		if err := json.Unmarshal([]byte(text), &ancestry); err != nil {
			return nil, fmt.Errorf("history in the stable store: %w", err)
		}
	}

	l := &lineageRecord{store: store, log: log, metrics: m, conflicts: map[string]*seenConflict{}}
	l.ancestry.Store(&ancestry)
	return l, nil
}

// saved returns the ancestry in the stable store.
func (l *lineageRecord) saved() catalog.Ancestry { return *l.ancestry.Load() }

// save saves the state's ancestry if it has changed. The FSM calls it after each change. Origins are compared too:
// survivors of a recovery share a lineage, but each has its own origin until it installs the leader's snapshot.
func (l *lineageRecord) save(now catalog.Ancestry) {
	was := l.saved()
	same := was.Level == now.Level && was.Lineage == now.Lineage && slices.Equal(was.Origins, now.Origins)
	if now.Level == 0 || same {
		return
	}

	text, err := json.Marshal(now)
	if err == nil {
		err = l.store.SetValue("write history", keyAncestry, text)
	}
	if err != nil {
		l.log.Error("cannot save the history", "error", err) // the store has already stopped or paused the replica
		return
	}

	l.ancestry.Store(new(now))
}

// recordConflict records a conflict with a peer, or clears it if conflict is nil. It logs each change.
func (l *lineageRecord) recordConflict(peer string, conflict *LineageConflict) {
	l.mu.Lock()
	var was LineageConflict
	if old := l.conflicts[peer]; old != nil {
		was = old.LineageConflict
		old.expiry.Stop()
		delete(l.conflicts, peer)
	}
	if conflict != nil {
		seen := &seenConflict{LineageConflict: *conflict}
		seen.expiry = time.AfterFunc(conflictLifetime, func() { l.forget(peer, seen) })
		l.conflicts[peer] = seen
	}
	l.metrics.LineageConflicts(len(l.conflicts))
	l.mu.Unlock()

	switch {
	case conflict != nil && was.Reason != conflict.Reason:
		l.log.Error("server has another history: no votes and no log entries are exchanged with it",
			"id", peer, "reason", conflict.Reason, "remedy", ConflictRemedy)
	case conflict == nil && was.Reason != "":
		l.log.Info("server has the same history as this one again", "id", peer)
	}
}

// forget drops a conflict, unless a newer one has taken its place.
func (l *lineageRecord) forget(peer string, seen *seenConflict) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.conflicts[peer] == seen {
		delete(l.conflicts, peer)
		l.metrics.LineageConflicts(len(l.conflicts))
	}
}

// allConflicts returns the recorded conflicts, in no order.
func (l *lineageRecord) allConflicts() []LineageConflict {
	l.mu.Lock()
	defer l.mu.Unlock()

	var all []LineageConflict
	for _, seen := range l.conflicts {
		all = append(all, seen.LineageConflict)
	}
	return all
}
