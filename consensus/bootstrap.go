package consensus

import (
	"github.com/hashicorp/raft"

	"muster/consensus/disk"
	"muster/consensus/internal/raftlog"
	"muster/consensus/logstore"
)

// Keys in the stable store.
const (
	keyBootstrap = disk.KeyBootstrap // "begun" or "done"; absent if this server never bootstrapped
	keyRaftTerm  = "CurrentTerm"     // written by raft
)

const (
	bootstrapBegun = "begun"
	bootstrapDone  = disk.BootstrapDone
)

// bootstrap creates a single-server cluster if cfg.Bootstrap is set and there is no raft state yet.
func bootstrap(cfg Config, s *logstore.Backend) error {
	if err := repairInterruptedBootstrap(s); err != nil {
		return err
	}
	existing, err := s.HasState()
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
		if err := raft.BootstrapCluster(cfg.raftConfig(raftlog.New(cfg.Logger)), s.Log, s.Stable, s.Snapshots, nil, alone); err != nil {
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
func repairInterruptedBootstrap(s *logstore.Backend) error {
	mark, err := s.Value(keyBootstrap)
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
	term, err := s.Number(keyRaftTerm)
	if err != nil {
		return err
	}
	if term > 1 {
		return nil
	}
	return s.Stable.SetUint64([]byte(keyRaftTerm), 0)
}
