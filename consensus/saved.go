package consensus

import (
	"errors"
	"log/slog"

	"muster/catalog/state"
	"muster/consensus/internal/raftlog"
	"muster/consensus/logstore"
)

// SavedState returns the state in the raft directory of a server that does not run. It includes entries that were never
// committed.
func SavedState(dir, nodeID string, log *slog.Logger) (*state.Snapshot, error) {
	store, err := logstore.Open(logstore.Config{Dir: dir, NodeID: nodeID, Logger: log, RaftLogger: raftlog.New(log)})
	if err != nil {
		return nil, err
	}

	saved := state.New()
	_, err = loadAll(saved, store.Backend())
	return saved.Snapshot(), errors.Join(err, store.Close())
}
