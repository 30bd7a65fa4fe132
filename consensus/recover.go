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
	"muster/catalog/state"
)

// peersFile is how an operator gives a cluster that has lost its quorum for good a new configuration.
const peersFile = "peers.json"

// peer is a server in a peers file, as Consul has it.
type peer struct {
	ID       string `json:"id"`
	Address  string `json:"address"`
	NonVoter bool   `json:"non_voter"`
}

// recoverCluster forces the configuration of a peers file in the data directory upon
// its raft state, if there is one. All that stands in the log counts as committed from then on.
// The file is kept under another name; a crash before that repeats the whole, to the same effect.
func recoverCluster(cfg Config, s *stores) error {
	if cfg.Dir == "" {
		return nil
	}
	path := filepath.Join(cfg.Dir, peersFile)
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
	if err := force(cfg, s, configurationOf(servers)); err != nil {
		return fmt.Errorf("recovery by %s: %w", path, err)
	}
	done := path + ".done"
	if err := errors.Join(os.Rename(path, done), syncDir(cfg.Dir)); err != nil {
		return fmt.Errorf("recovery done, but its order still stands: %w", err)
	}
	cfg.Logger.Warn("recovery done: the raft configuration is the one of peers.json", "kept_as", done)
	return nil
}

// A recovery raises the index. The lost servers may have given out higher indexes than the survivors have seen, and
// clients compare indexes in blocking queries. At 20,000 writes a second, recoveryGap entries take a year and a half.
//
// Each survivor raises its own index. termGap orders the results as raft orders logs: by term, then by index.
// So the survivor that raft elects has the highest index, and the others install its snapshot.
const (
	recoveryGap = 1_000_000_000_000
	termGap     = 1_000_000 // more than the uncommitted entries of a deposed leader
)

// recoveredIndex returns the index of the snapshot that replaces a log with this last entry.
func recoveredIndex(last position) uint64 { return last.index + recoveryGap + last.term*termGap }

// force replaces the raft state by a snapshot of all that it holds, with another configuration. The snapshot begins
// a new history, because entries may be missing that only the lost servers had. Every server that is recovered with the same
// members gets the same lineage.
func force(cfg Config, s *stores, c raft.Configuration) error {
	existing, err := raft.HasExistingState(s.logs, s.stable, s.snapshots)
	if err != nil {
		return err
	}
	if !existing {
		return errors.New("there is no initial state to recover")
	}
	state := state.New()
	last, err := replay(state, s)
	if err != nil {
		return err
	}
	if h := state.Snapshot().History(); !justRecovered(h, last, c) {
		next := h.Branch(recovered(h.Lineage, c), last.index)
		last.index = recoveredIndex(last)
		if err := state.Continue(last.index, next); err != nil {
			return err
		}
	}
	if err := writeSnapshot(s.snapshots, state, last, c, cfg.Address); err != nil {
		return err
	}
	return trimLog(s.logs, last.index)
}

// justRecovered reports whether a state is the result of a recovery with the same members, and no entry has followed.
// The agent crashed during that recovery, or the operator corrects an address. The history then stays, so that it remains
// that of the other survivors.
func justRecovered(h catalog.History, last position, c raft.Configuration) bool {
	if len(h.Origins) == 0 {
		return false
	}
	from := h.Origins[len(h.Origins)-1]
	return h.Lineage == recovered(from.Lineage, c) && last.index == recoveredIndex(position{from.Index, last.term})
}

// replay loads the newest snapshot and all log entries into a state and returns the position of the last entry.
func replay(state *state.State, s *stores) (last position, err error) {
	machine := &fsm{state: state, admit: complete(s), fail: func(error) {}}
	all, err := s.snapshots.List()
	if err != nil {
		return last, err
	}
	for _, meta := range all {
		_, source, err := s.snapshots.Open(meta.ID)
		if err == nil {
			err = machine.Restore(source)
		}
		if machine.refusal != nil {
			return last, fmt.Errorf("raft state %w", machine.refusal)
		}
		if err == nil {
			last = position{meta.Index, meta.Term}
			break
		}
	}
	if len(all) > 0 && last.index == 0 {
		return last, errors.New("none of the snapshots can be read")
	}
	end, err := s.logs.LastIndex()
	if err != nil {
		return last, err
	}
	for index := last.index + 1; index <= end; index++ {
		var entry raft.Log
		if err := s.logs.GetLog(index, &entry); err != nil {
			return last, fmt.Errorf("log entry %d: %w", index, err)
		}
		if entry.Term < last.term {
			break // uncommitted entries that a later leader's snapshot has superseded
		}
		if entry.Type == raft.LogCommand {
			machine.Apply(&entry)
		}
		if machine.err != nil {
			return last, machine.err
		}
		last = position{entry.Index, entry.Term}
	}
	return last, nil
}

// recovered returns the lineage of a history that begins when certain servers are left of an earlier one.
func recovered(was catalog.Lineage, c raft.Configuration) (l catalog.Lineage) {
	ids := make([]string, len(c.Servers))
	for i, s := range c.Servers {
		ids[i] = string(s.ID)
	}
	slices.Sort(ids)
	sum := sha256.Sum256([]byte("recovered\x00" + was.String() + "\x00" + strings.Join(ids, "\x00")))
	copy(l[:], sum[:])
	return l
}

// writeSnapshot stores a state as the raft snapshot at a position.
func writeSnapshot(to raft.SnapshotStore, state *state.State, at position, c raft.Configuration, address string) error {
	_, trans := raft.NewInmemTransport(raft.ServerAddress(address))
	sink, err := to.Create(raft.SnapshotVersionMax, at.index, at.term, c, at.index, trans)
	if err != nil {
		return err
	}
	return fsmSnapshot{state.Snapshot()}.Persist(sink)
}

// parsePeers reads a JSON list of peers. Errors name line and column.
func parsePeers(data []byte) ([]Server, error) {
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	var peers []peer
	err := dec.Decode(&peers)
	at := dec.InputOffset()
	if err == nil {
		if _, more := dec.Token(); !errors.Is(more, io.EOF) {
			at, err = dec.InputOffset(), errors.New("something follows the list")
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

// offsetOf is where in size bytes of JSON an error is; fallback if it does not say.
func offsetOf(err error, fallback int64, size int) int64 {
	at := fallback
	if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		at = e.Offset - 1 // it counts the offending byte
	} else if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		at = e.Offset - 1
	} else if errors.Is(err, io.ErrUnexpectedEOF) {
		at = int64(size)
	}
	return max(0, min(at, int64(size)))
}

// syncDir makes a rename within a directory last.
func syncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
