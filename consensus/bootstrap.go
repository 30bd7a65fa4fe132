package consensus

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/state"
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

// bootstrapFromSeed writes the state in cfg.Seed as raft's first snapshot. No port is open yet, so no agent ever sees an
// empty catalog. The snapshot appears atomically, and only then is the seed deleted.
func bootstrapFromSeed(cfg Config, s *logstore.Backend) error {
	seed, err := os.Open(cfg.Seed)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer seed.Close()
	existing, err := s.HasState()
	if err != nil {
		return err
	}
	if !existing {
		st := state.New()
		if err := st.Restore(seed); err != nil {
			return err
		}
		alone := configurationOf([]Server{{ID: cfg.ID, Address: cfg.Address, Voter: true}})
		if err := writeSnapshot(s.Snapshots, st, logstore.Position{Index: st.Applied(), Term: 1}, alone, cfg.Address); err != nil {
			return err
		}
		cfg.Logger.Info("cluster founded from a snapshot", "id", cfg.ID, "address", cfg.Address, "index", st.Applied())
	}
	if term, err := s.Number(keyRaftTerm); err != nil {
		return err
	} else if term == 0 {
		if err := s.Stable.SetUint64([]byte(keyRaftTerm), 1); err != nil {
			return err
		}
	}
	return atomicfile.Remove(cfg.Seed)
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

// HasState reports whether this replica belongs or once belonged to a cluster: it was bootstrapped, added, or asked for
// its vote. Such a replica never bootstraps. HasState also returns true if the disk cannot be read.
func (r *Replica) HasState() bool {
	if node := r.raft.Load(); node != nil {
		return node.LastIndex() > 0 || node.CurrentTerm() > 0
	}
	existing, err := r.store.Backend().HasState()
	return existing || err != nil
}

// StartedEmpty reports whether New has found no raft state: the server is new, or has lost its disk.
func (r *Replica) StartedEmpty() bool { return r.startedEmpty }

// Bootstrap makes this replica a member of a new cluster, before or after Start. The list must include this replica as
// a voter. Call it on one server, or with the same list on several. One is enough once a majority is running, because
// servers without state vote for the first candidate.
//
// It fails with Conflict if there is state already, and with Invalid for a bad list. It is atomic across a crash.
func (r *Replica) Bootstrap(servers []Server) error {
	if err := checkServers(servers, r.cfg.ID); err != nil {
		return err
	}
	if r.HasState() {
		return errHasState()
	}
	mark := func(val string) error {
		return r.store.SetValue("mark bootstrap", keyBootstrap, []byte(val))
	}
	configuration := configurationOf(servers)
	err := withBootstrapMarks(mark, func() error { return r.writeFirstConfiguration(configuration) })
	switch {
	case errors.Is(err, raft.ErrCantBootstrap):
		return errHasState()
	case err != nil:
		return catalog.Errorf(catalog.Unavailable, "bootstrap: %w", err)
	}
	r.log.Info("new cluster bootstrapped", "servers", len(servers))
	if node := r.raft.Load(); node != nil {
		return r.electImmediately(node)
	}
	return nil
}

// writeFirstConfiguration bootstraps the stores directly, or through raft if it is running.
func (r *Replica) writeFirstConfiguration(c raft.Configuration) error {
	if r.raft.Load() == nil {
		return raft.BootstrapCluster(r.cfg.raftConfig(r.raftLog.Named("raft")), r.store, r.store, r.store.Backend().Snapshots, nil, c)
	}
	return r.call(context.Background(), func(node *raft.Raft) error { return node.BootstrapCluster(c).Error() })
}

func errHasState() error {
	return catalog.Errorf(catalog.Conflict, "this server belongs to a cluster already")
}

// checkServers validates servers as a raft configuration in which id is a voter.
func checkServers(servers []Server, id string) error {
	ids, addresses := map[string]bool{}, map[string]bool{}
	voters, member := 0, false
	for _, s := range servers {
		if err := s.validate(); err != nil {
			return err
		}
		switch {
		case ids[s.ID]:
			return catalog.Errorf(catalog.Invalid, "server id %s appears twice", s.ID)
		case addresses[s.Address]:
			return catalog.Errorf(catalog.Invalid, "server address %s appears twice", s.Address)
		}
		ids[s.ID], addresses[s.Address] = true, true
		if s.Voter {
			voters++
		}
		member = member || s.ID == id && s.Voter
	}
	switch {
	case voters == 0:
		return catalog.Errorf(catalog.Invalid, "no server has a vote")
	case !member:
		return catalog.Errorf(catalog.Invalid, "this server, id %s, has no vote in it", id)
	}
	return nil
}

func configurationOf(servers []Server) raft.Configuration {
	var c raft.Configuration
	for _, s := range servers {
		suffrage := raft.Nonvoter
		if s.Voter {
			suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address), Suffrage: suffrage})
	}
	return c
}
