package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/dirglob"
)

// Directories used by a repair. The new log is built in buildingDir and renamed to repairedDir when it is complete. It
// becomes wal once the old log has been moved away.
const (
	buildingDir = "wal.new"
	repairedDir = "wal.repaired"
)

// retainDamaged is how many sets of damaged files are kept.
const retainDamaged = 2

const damagedPrefix = "damaged-"

// repair replaces damaged files by their readable contents.
type repair struct {
	dir       string
	options   Options
	snapshots snapshotReport
	log       checkedLog
	need      uint64 // the last entry that this server had
	kept      span   // the readable entries that continue from the newest snapshot
	whole     bool   // no entry is lost
}

// intact reports whether there is nothing to repair.
func (r *repair) intact() bool {
	return r.whole && r.log.damage == nil && len(r.snapshots.damaged) == 0
}

// firstDamage returns the damage to report.
func (r *repair) firstDamage() error {
	if r.log.damage != nil {
		return r.log.damage
	}
	if len(r.snapshots.damaged) > 0 {
		return r.snapshots.damaged[0]
	}
	return &Damage{File: r.snapshots.dir, Index: r.snapshots.newest + 1, Cause: errors.New("a snapshot or the log is missing")}
}

// run moves all damaged files aside, and rebuilds the log if necessary. A crash at any point leaves either the old log
// or the new one.
func (r *repair) run() error {
	aside := filepath.Join(r.dir, damagedPrefix+time.Now().UTC().Format("20060102T150405.000Z"))
	if log := r.options.Logger.With("kept_in", aside, "error", r.firstDamage()); r.whole {
		log.Warn("damaged files are set aside, nothing is lost")
	} else {
		log.Error("damaged files are set aside: this server has lost log entries and gets them from the others",
			"last_readable", r.lastReadable(), "last_held", r.need)
	}
	if err := PrivateDir(aside); err != nil {
		return err
	}
	if r.log.damage != nil || !r.whole {
		if err := r.rebuild(); err != nil {
			return err
		}
	}
	if err := r.log.close(); err != nil {
		return err
	}
	if r.log.damage != nil || !r.whole {
		if err := os.Rename(filepath.Join(r.dir, "wal"), filepath.Join(aside, "wal")); err != nil {
			return err
		}
	}
	// Install the new log before moving snapshots away, because it holds KeyLostIndex.
	if err := finishRepair(r.dir); err != nil {
		return err
	}
	for _, d := range r.snapshots.damaged {
		if err := os.Rename(d.File, filepath.Join(aside, filepath.Base(d.File))); err != nil {
			return err
		}
	}
	return pruneDamaged(r.dir, aside)
}

// lastReadable returns the last index that the snapshot or the kept entries cover.
func (r *repair) lastReadable() uint64 { return max(r.snapshots.newest, r.kept.last) }

// rebuild creates a new log with the kept entries and the whole stable store.
func (r *repair) rebuild() error {
	stable := maps.Clone(r.log.meta.data.Stable)
	if !r.whole && !r.options.AcceptLoss {
		lostIndex := r.need
		if v := stable[KeyLostIndex]; len(v) == 8 {
			lostIndex = max(lostIndex, binary.LittleEndian.Uint64(v))
		}
		stable[KeyLostIndex] = binary.LittleEndian.AppendUint64(nil, lostIndex) // the encoding of raft-wal's SetUint64
	}
	if r.lastReadable() == 0 {
		delete(stable, KeyBootstrap) // an empty log no longer indicates a loss
	}
	path := filepath.Join(r.dir, buildingDir)
	if err := PrivateDir(path); err != nil {
		return err
	}
	meta := &metaStore{dir: path, log: r.options.Logger, data: metadata{Stable: stable}}
	if err := errors.Join(meta.rewrite(), meta.Close()); err != nil {
		return err
	}
	c, err := check(path, r.options.Files, r.options.Logger)
	if err != nil {
		return err
	}
	log, err := c.open()
	if err != nil {
		return err
	}
	if err := errors.Join(r.copyTo(log), log.Close()); err != nil {
		return err
	}
	return errors.Join(os.Rename(path, filepath.Join(r.dir, repairedDir)), atomicfile.SyncDir(r.dir))
}

// copyTo copies the kept entries.
func (r *repair) copyTo(log *Log) error {
	if r.kept.empty() {
		return nil
	}
	var batch []*raft.Log
	bytes := 0
	flush := func() error {
		err := log.StoreLogs(batch)
		batch, bytes = nil, 0
		return err
	}
	err := r.log.each(r.log.pieces, r.kept.first, r.kept.last, func(l *raft.Log) error {
		batch, bytes = append(batch, l), bytes+len(l.Data)
		if bytes > 1<<20 || len(batch) == 1024 {
			return flush()
		}
		return nil
	})
	if err := errors.Join(err, flush()); err != nil {
		return err
	}
	// StoreLogs has saved the last copied configuration, but the old stable store may know a newer one.
	return log.Set([]byte(keyMembers), r.log.meta.data.Stable[keyMembers])
}

// finishRepair completes or rolls back a repair, including one interrupted by a crash.
func finishRepair(dir string) error {
	if err := os.RemoveAll(filepath.Join(dir, buildingDir)); err != nil {
		return err
	}
	from, to := filepath.Join(dir, repairedDir), filepath.Join(dir, "wal")
	switch _, err := os.Stat(to); {
	case err == nil:
		return os.RemoveAll(from) // the old log is still in place, so the repair starts over
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	if err := os.Rename(from, to); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}

// pruneDamaged removes the oldest sets of damaged files. It never removes the one just made, whatever the clock says.
func pruneDamaged(dir, latest string) error {
	sets, err := dirglob.In(dir, damagedPrefix+"*") // sorted by name, which is by time
	if err != nil {
		return err
	}

	sets = slices.DeleteFunc(sets, func(set string) bool { return filepath.Base(set) == filepath.Base(latest) })
	for len(sets) >= retainDamaged {
		if err := os.RemoveAll(sets[0]); err != nil {
			return fmt.Errorf("remove old damaged files: %w", err)
		}
		sets = sets[1:]
	}
	return nil
}

// members returns the newest readable raft configuration and its index. The index is 0 if there is none.
func (r *repair) members() (c raft.Configuration, index uint64) {
	c, index = r.snapshots.members, r.snapshots.membersAt
	learn := func(at uint64, data []byte) {
		if at > index {
			c, index = raft.DecodeConfiguration(data), at
		}
	}
	if v := r.log.meta.data.Stable[keyMembers]; len(v) > 8 {
		learn(binary.BigEndian.Uint64(v), v[8:])
	}
	err := r.log.each(r.log.pieces, 1, r.need, func(l *raft.Log) error {
		if l.Type == raft.LogConfiguration {
			learn(l.Index, l.Data)
		}
		return nil
	})
	if err != nil {
		r.options.Logger.Warn("cannot read all raft configurations in the log", "error", err)
	}
	return c, index
}

// saveMembers copies the raft configuration to the stable store, where it survives a loss of the log.
func (r *repair) saveMembers() error {
	c, index := r.members()
	if index == 0 {
		return nil
	}
	return r.log.meta.SetStable([]byte(keyMembers), encodeMembers(index, raft.EncodeConfiguration(c)))
}

func encodeMembers(index uint64, configuration []byte) []byte {
	return append(binary.BigEndian.AppendUint64(nil, index), configuration...)
}

// checkLossAllowed returns an error if entries are lost and no other voter can have them.
func (r *repair) checkLossAllowed() error {
	if r.whole || r.options.AcceptLoss {
		return nil
	}
	self := raft.ServerID(r.log.meta.data.Stable[KeyID])
	c, index := r.members()
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter && s.ID != self {
			return nil
		}
	}
	why := "this server is the only voter of its cluster, so no other has the data"
	if index == 0 {
		why = "nothing is left that names other servers with the data"
	}
	readable := "nothing before that can be read"
	if last := r.lastReadable(); last > 0 {
		readable = fmt.Sprintf("entries up to %d of %d can be read", last, r.need)
	}
	return fmt.Errorf("the agent does not start: %s. Restore the data directory from a backup; "+
		"or move %s away, start the agent and run \"muster snapshot restore FILE\"; "+
		"or accept the loss (%s): write %s with this server in it, and start the agent",
		why, r.dir, readable, filepath.Join(r.dir, "peers.json"))
}
