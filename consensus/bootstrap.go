package consensus

import (
	"fmt"

	"muster/consensus/disk"

	"github.com/hashicorp/raft"
)

// Keys in the stable store.
const (
	keyID        = disk.KeyID
	keyBootstrap = disk.KeyBootstrap // "begun" or "done"; absent if this server never bootstrapped
	keyRaftTerm  = "CurrentTerm"     // written by raft
)

// notFound is the in-memory store's error text for a missing key. Raft compares the text too.
const notFound = "not found"

const (
	bootstrapBegun = "begun"
	bootstrapDone  = disk.BootstrapDone
)

// claim binds the directory to a node ID, or checks the ID it is bound to. Votes cast under one ID must not be reused
// or forgotten under another.
func claim(cfg Config, s *Backend) error {
	existing, err := raft.HasExistingState(s.Log, s.Stable, s.Snapshots)
	if err != nil {
		return fmt.Errorf("read raft state of %s: %w", cfg.Dir, err)
	}
	id, err := note(s.Stable, keyID)
	switch {
	case err != nil:
		return fmt.Errorf("read node id of %s: %w", cfg.Dir, err)
	case id == "" && existing:
		return fmt.Errorf("data directory %s holds raft state without a node id: it was not written by muster, or only in part", cfg.Dir)
	case id == "":
		return s.Stable.Set([]byte(keyID), []byte(cfg.ID))
	case id != cfg.ID:
		return fmt.Errorf("data directory %s belongs to node id %s, but this node's id is %s: restore the former node id or use another directory", cfg.Dir, id, cfg.ID)
	}
	return nil
}

// bootstrap creates a single-server cluster if cfg.Bootstrap is set and there is no raft state yet.
func bootstrap(cfg Config, s *Backend) error {
	if err := repairInterruptedBootstrap(s); err != nil {
		return err
	}
	existing, err := raft.HasExistingState(s.Log, s.Stable, s.Snapshots)
	switch {
	case err != nil:
		return err
	case existing:
		return nil
	case !cfg.Bootstrap:
		cfg.Logger.Info("no raft state and no bootstrap: waiting to be added to a cluster", "dir", cfg.Dir)
		return nil
	}
	mark := func(val string) error { return s.Stable.Set([]byte(keyBootstrap), []byte(val)) }
	return withBootstrapMarks(mark, func() error {
		alone := configurationOf([]Server{{ID: cfg.ID, Address: cfg.Address, Voter: true}})
		if err := raft.BootstrapCluster(cfg.raftConfig(bridge(cfg.Logger)), s.Log, s.Stable, s.Snapshots, nil, alone); err != nil {
			return err
		}
		cfg.Logger.Info("new cluster bootstrapped", "id", cfg.ID, "address", cfg.Address)
		return nil
	})
}

// withBootstrapMarks runs bootstrap between two marks in the stable store. Raft bootstraps with two writes, term and
// log. The marks let the next start undo a bootstrap that crashed between them.
func withBootstrapMarks(mark func(string) error, bootstrap func() error) error {
	if err := mark(bootstrapBegun); err != nil {
		return err
	}
	if err := bootstrap(); err != nil {
		return err
	}
	return mark(bootstrapDone)
}

// repairInterruptedBootstrap completes an interrupted bootstrap if the log was written, and undoes it otherwise. A
// bootstrap writes term 1, in which nobody votes. A later term comes from a cluster that this server has met since, and
// is kept.
func repairInterruptedBootstrap(s *Backend) error {
	mark, err := note(s.Stable, keyBootstrap)
	if err != nil || mark != bootstrapBegun {
		return err
	}
	last, err := s.Log.LastIndex()
	if err != nil {
		return err
	}
	if last > 0 {
		return s.Stable.Set([]byte(keyBootstrap), []byte(bootstrapDone))
	}
	term, err := number(s.Stable, keyRaftTerm)
	if err != nil {
		return err
	}
	if term > 1 {
		return nil
	}
	return s.Stable.SetUint64([]byte(keyRaftTerm), 0)
}

// Value reads a string from the stable store. It returns "" for a missing key.
func note(s raft.StableStore, key string) (string, error) {
	val, err := s.Get([]byte(key))
	if err != nil && err.Error() == notFound {
		return "", nil
	}
	return string(val), err
}

// Number reads a number from the stable store. It returns 0 for a missing key.
func number(s raft.StableStore, key string) (uint64, error) {
	n, err := s.GetUint64([]byte(key))
	if err != nil && err.Error() != notFound {
		return 0, fmt.Errorf("read %s: %w", key, err)
	}
	return n, nil
}
