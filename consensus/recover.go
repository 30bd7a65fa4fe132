package consensus

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/state"
	"muster/consensus/logstore"
)

// peer is one server in peers.json, in Consul's format.
type peer struct {
	ID       string `json:"id"`
	Address  string `json:"address"`
	NonVoter bool   `json:"non_voter"`
}

// recoverCluster forces the configuration in peers.json onto the raft state, if that file exists. Every entry in the
// log then counts as committed. The file is renamed last, so a crash repeats the recovery with the same result.
func recoverCluster(cfg Config, s *logstore.Backend) error {
	if cfg.Dir == "" {
		return nil
	}
	path := filepath.Join(cfg.Dir, logstore.PeersFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("recovery: %w", err)
	}
	servers, err := parsePeers(data)
	if err != nil {
		return fmt.Errorf("recovery: %s:%w", path, err)
	}
	if err := checkServers(servers, cfg.ID); err != nil {
		return fmt.Errorf("recovery: %s: %w", path, err)
	}
	cfg.Logger.Warn("peers.json found: forcing a new raft configuration", "file", path, "servers", fmt.Sprint(servers))
	if err := forceConfiguration(cfg, s, configurationOf(servers)); err != nil {
		return fmt.Errorf("recovery by %s: %w", path, err)
	}
	if err := forgetDivergence(cfg, "the cluster is recovered from its data"); err != nil {
		return fmt.Errorf("recovery by %s: %w", path, err)
	}
	done := path + ".done"
	if err := errors.Join(os.Rename(path, done), atomicfile.SyncDir(cfg.Dir)); err != nil {
		return fmt.Errorf("recovery done, but peers.json was not renamed and would be applied again: %w", err)
	}
	cfg.Logger.Warn("recovery done: the raft configuration is the one of peers.json", "kept_as", done)
	return nil
}

// A recovery raises the index, because the lost servers may have issued higher indexes than the survivors saw, and
// blocking queries compare indexes. At 20,000 writes a second, recoveryGap entries take a year and a half.
//
// Each survivor raises its own index. termGap orders the results as raft orders logs: by term, then by index. So the
// survivor that raft elects has the highest index, and the others install its snapshot.
const (
	recoveryGap = 1_000_000_000_000
	termGap     = 1_000_000 // more than a deposed leader can have uncommitted
)

// recoveredIndex returns the index of the snapshot that replaces a log ending at last.
func recoveredIndex(last logstore.Position) uint64 {
	return last.Index + recoveryGap + last.Term*termGap
}

// RecoveredSince reports whether an index is so far above an earlier one that a recovery must lie between them. It asks
// for only half of the gap, because the survivors may have been behind the earlier index.
func RecoveredSince(earlier, index uint64) bool { return index > earlier+recoveryGap/2 }

// forceConfiguration replaces the raft state by a snapshot of its contents with configuration c. The snapshot starts a
// new lineage, because entries that only the lost servers had may be missing. All servers recovered with the same
// members get the same lineage.
func forceConfiguration(cfg Config, s *logstore.Backend, c raft.Configuration) error {
	existing, err := s.HasState()
	if err != nil {
		return err
	}
	if !existing {
		return errors.New("there is no initial state to recover")
	}
	st := state.New()
	last, err := loadAll(st, s)
	if err != nil {
		return err
	}
	if h := st.Snapshot().Ancestry(); !justRecovered(h, last, c) {
		next := h.Branch(recoveredLineage(h.Lineage, c), last.Index)
		last.Index = recoveredIndex(last)
		if err := st.Continue(last.Index, next); err != nil {
			return err
		}
	}
	if err := writeSnapshot(s.Snapshots, st, last, c, cfg.Address); err != nil {
		return err
	}
	return logstore.TrimLog(s.Log, last.Index)
}

// justRecovered reports whether the state comes from a recovery with the same members and has no later entries. That
// happens when the agent crashed during the recovery, or the operator corrects an address. The lineage must then stay
// the same, to match the other survivors.
func justRecovered(h catalog.Ancestry, last logstore.Position, c raft.Configuration) bool {
	if len(h.Origins) == 0 {
		return false
	}
	from := h.Origins[len(h.Origins)-1]
	return h.Lineage == recoveredLineage(from.Lineage, c) && last.Index == recoveredIndex(logstore.Position{Index: from.Index, Term: last.Term})
}

// loadAll loads the newest readable snapshot and all later log entries, and returns the last position.
func loadAll(st *state.State, s *logstore.Backend) (last logstore.Position, err error) {
	machine := &fsm{state: st, host: offlineHost{s}}
	all, err := s.Snapshots.List()
	if err != nil {
		return last, err
	}
	for _, meta := range all {
		_, source, err := s.Snapshots.Open(meta.ID)
		if err == nil {
			err = machine.Restore(source)
		}
		if machine.snapshotErr != nil {
			return last, fmt.Errorf("raft state %w", machine.snapshotErr)
		}
		if err == nil {
			last = logstore.Position{Index: meta.Index, Term: meta.Term}
			break
		}
	}
	if len(all) > 0 && last.Index == 0 {
		return last, errors.New("none of the snapshots can be read")
	}
	end, err := s.Log.LastIndex()
	if err != nil {
		return last, err
	}
	for index := last.Index + 1; index <= end; index++ {
		var entry raft.Log
		if err := s.Log.GetLog(index, &entry); err != nil {
			return last, fmt.Errorf("log entry %d: %w", index, err)
		}
		if entry.Term < last.Term {
			break // uncommitted entries that a later leader's snapshot replaced
		}
		if entry.Type == raft.LogCommand {
			machine.Apply(&entry)
		}
		if machine.err != nil {
			return last, machine.err
		}
		last = logstore.Position{Index: entry.Index, Term: entry.Term}
	}
	return last, nil
}

// recoveredLineage derives the new lineage from the old one and the IDs of the surviving servers.
func recoveredLineage(was catalog.Lineage, c raft.Configuration) (l catalog.Lineage) {
	ids := make([]string, len(c.Servers))
	for i, s := range c.Servers {
		ids[i] = string(s.ID)
	}
	slices.Sort(ids)
	sum := sha256.Sum256([]byte("recovered\x00" + was.String() + "\x00" + strings.Join(ids, "\x00")))
	copy(l[:], sum[:])
	return l
}

// writeSnapshot stores the state as a raft snapshot at the given position.
func writeSnapshot(to raft.SnapshotStore, st *state.State, at logstore.Position, c raft.Configuration, address string) error {
	_, trans := raft.NewInmemTransport(raft.ServerAddress(address))
	sink, err := to.Create(raft.SnapshotVersionMax, at.Index, at.Term, c, at.Index, trans)
	if err != nil {
		return err
	}
	return fsmSnapshot{view: st.Snapshot(), host: offlineHost{}}.Persist(sink)
}

// parsePeers parses peers.json. Errors give line and column.
func parsePeers(data []byte) ([]Server, error) {
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	var peers []peer
	err := dec.Decode(&peers)
	at := dec.InputOffset()
	if err == nil {
		if _, more := dec.Token(); !errors.Is(more, io.EOF) {
			at, err = dec.InputOffset(), errors.New("unexpected data after the list")
		}
	}
	if err != nil {
		before := data[:offsetOf(err, at, len(data))]
		line := 1 + bytes.Count(before, []byte("\n"))
		column := len(before) - bytes.LastIndexByte(before, '\n')
		return nil, fmt.Errorf("%d:%d: want a list of {\"id\", \"address\", \"non_voter\"}: %w", line, column, err)
	}
	servers := make([]Server, len(peers))
	for i, p := range peers {
		servers[i] = Server{ID: p.ID, Address: p.Address, Voter: !p.NonVoter}
	}
	return servers, nil
}

// offsetOf returns the offset of a JSON error in an input of size bytes, or fallback if the error has none.
func offsetOf(err error, fallback int64, size int) int64 {
	at := fallback
	if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		at = e.Offset - 1 // Offset includes the offending byte
	} else if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		at = e.Offset - 1
	} else if errors.Is(err, io.ErrUnexpectedEOF) {
		at = int64(size)
	}
	return max(0, min(at, int64(size)))
}
