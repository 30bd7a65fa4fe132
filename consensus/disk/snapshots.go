package disk

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"muster/catalog/pkg/atomicfile"
)

// retainSnapshots is how many snapshots are kept: the newest, and one to fall
// back on should the newest be unreadable.
const retainSnapshots = 2

const (
	metaFile     = "meta.json"
	metaFileCopy = "meta.copy" // the same with a checksum: raft has one for state.bin only
	stateFile    = "state.bin"
	unfinished   = ".tmp"
)

// Snapshots is raft's snapshot store. Its files are for their owner alone, and all of them have checksums.
type Snapshots struct {
	*raft.FileSnapshotStore
	dir string
	log hclog.Logger

	mu      sync.Mutex
	checked string // the id of a snapshot whose checksum was right moments ago

	newest atomic.Pointer[position] // the last entry in the newest snapshot
}

// position is an index in the log, and the term of the entry there.
type position struct{ index, term uint64 }

// shelf is what the check of the snapshots at start has found.
type shelf struct {
	*Snapshots
	newest  uint64 // index of the newest that can be read; 0: none
	damaged []*Damage
	// members is the newest raft configuration in a snapshot, and its index.
	members   raft.Configuration
	membersAt uint64
}

// openSnapshots opens or makes the directory snapshots/ below dir, and looks for the newest
// snapshot that can be read.
func openSnapshots(dir string, log hclog.Logger) (found shelf, err error) {
	s := &Snapshots{dir: filepath.Join(dir, "snapshots"), log: log}
	found.Snapshots = s
	if err := PrivateDir(s.dir); err != nil {
		return found, err
	}
	if err := s.tidy(); err != nil {
		return found, fmt.Errorf("snapshots %s: %w", s.dir, err)
	}
	if s.FileSnapshotStore, err = raft.NewFileSnapshotStoreWithLogger(dir, retainSnapshots, log); err != nil {
		return found, fmt.Errorf("snapshots %s: %w", dir, err)
	}
	ids, err := s.ids()
	if err != nil {
		return found, err
	}
	for _, id := range ids {
		meta, err := s.describe(id)
		if err == nil && meta.ConfigurationIndex > found.membersAt {
			found.members, found.membersAt = meta.Configuration, meta.ConfigurationIndex
		}
		if err == nil && found.newest == 0 {
			err = s.verify(id, meta.CRC) // older ones are not read while there is a good one
		}
		if errno, ok := errors.AsType[syscall.Errno](err); ok && !unreadable(errno) {
			return found, err
		}
		if err != nil {
			found.damaged = append(found.damaged, &Damage{File: filepath.Join(s.dir, id), Index: indexOf(id), Cause: err})
		} else if found.newest == 0 {
			found.newest, s.checked = meta.Index, id
			s.newest.Store(&position{meta.Index, meta.Term})
		}
	}
	return found, nil
}

// tidy removes snapshots that a crash has cut short.
func (s *Snapshots) tidy() error {
	left, err := filepath.Glob(filepath.Join(s.dir, "*"+unfinished))
	if err != nil {
		return err
	}
	for _, path := range left {
		s.log.Info("snapshot was cut short by a crash and is removed", "path", path)
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// ids are the snapshots there are, the newest first.
func (s *Snapshots) ids() ([]string, error) {
	list, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, e := range list {
		if e.IsDir() {
			ids = append(ids, e.Name())
		}
	}
	slices.SortFunc(ids, func(a, b string) int { return cmp.Or(cmp.Compare(indexOf(b), indexOf(a)), cmp.Compare(b, a)) })
	return ids, nil
}

// indexOf is the log index in the name of a snapshot.
func indexOf(id string) uint64 {
	var term, index uint64
	fmt.Sscanf(id, "%d-%d-", &term, &index) // 0 is for unknown
	return index
}

// description is what meta.json holds.
type description struct {
	raft.SnapshotMeta
	CRC []byte
}

// describe reads what a snapshot is. A damaged meta.json is replaced by its copy.
func (s *Snapshots) describe(id string) (d description, err error) {
	dir := filepath.Join(s.dir, id)
	if err := s.mendMeta(dir); err != nil {
		return d, err
	}
	data, err := os.ReadFile(filepath.Join(dir, metaFile))
	if err != nil {
		return d, err
	}
	if err := json.Unmarshal(data, &d); err != nil {
		return d, fmt.Errorf("%s: %w", metaFile, err)
	}
	if d.ID != id || d.Index == 0 {
		return d, fmt.Errorf("%s is that of snapshot %q", metaFile, d.ID)
	}
	return d, nil
}

// verify compares the state in a snapshot with its checksum.
func (s *Snapshots) verify(id string, want []byte) error {
	state, err := os.Open(filepath.Join(s.dir, id, stateFile))
	if err != nil {
		return err
	}
	defer state.Close()
	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	if _, err := io.Copy(sum, state); err != nil {
		return err
	}
	if !bytes.Equal(sum.Sum(nil), want) {
		return fmt.Errorf("%s: %w", stateFile, errChecksum)
	}
	return nil
}

// mendMeta makes meta.json and its copy the same. The copy counts when it has the right checksum.
func (s *Snapshots) mendMeta(dir string) error {
	path := filepath.Join(dir, metaFile)
	data, err := os.ReadFile(path)
	if err != nil && !unreadable(err) {
		return err
	}
	sealed, err := os.ReadFile(filepath.Join(dir, metaFileCopy))
	if err != nil && !unreadable(err) {
		return err
	}
	good, err := unseal(sealed)
	switch {
	case err != nil && json.Valid(data):
		if err := atomicfile.Replace(filepath.Join(dir, metaFileCopy), seal(data)); err != nil {
			s.log.Warn("snapshot has no copy of its description until the next start", "path", dir, "error", err)
		}
		return nil
	case err != nil || bytes.Equal(good, data):
		return nil // describe tells what is wrong
	}
	s.log.Warn("damaged file is replaced by its copy, nothing is lost", "file", path)
	return atomicfile.Replace(path, good)
}

// Create implements raft.SnapshotStore. A snapshot lies in a directory with the
// suffix .tmp, which it loses when complete.
func (s *Snapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	if err := PrivateDir(s.dir); err != nil { // somebody may have removed it
		return nil, err
	}
	created, err := s.FileSnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(s.dir, created.ID())
	for name, mode := range map[string]os.FileMode{"": 0o700, metaFile: 0o600, stateFile: 0o600} {
		if err := os.Chmod(filepath.Join(dir+unfinished, name), mode); err != nil {
			return nil, errors.Join(err, created.Cancel())
		}
	}
	return &sink{created, s, dir, position{index, term}}, nil
}

// sink is a snapshot that is being written.
type sink struct {
	raft.SnapshotSink
	store *Snapshots
	dir   string
	last  position
}

// Close implements raft.SnapshotSink.
func (s *sink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	s.store.newest.Store(&s.last)
	return s.store.mendMeta(s.dir)
}

// List implements raft.SnapshotStore.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	if err := PrivateDir(s.dir); err != nil { // somebody may have removed it
		return nil, err
	}
	return s.FileSnapshotStore.List()
}

// Open implements raft.SnapshotStore. Raft reads the whole file for its checksum, which was
// done already for the snapshot that a server starts with.
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	checked := s.checked == id
	s.checked = ""
	s.mu.Unlock()
	if !checked {
		return s.FileSnapshotStore.Open(id)
	}
	all, err := s.List()
	if err != nil {
		return nil, nil, err
	}
	for _, meta := range all {
		if meta.ID == id {
			f, err := os.Open(filepath.Join(s.dir, id, stateFile))
			return meta, f, err
		}
	}
	return nil, nil, fmt.Errorf("snapshot %s is gone", id)
}
