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
	"muster/catalog/pkg/checksum"
	"muster/catalog/pkg/dirglob"
)

// retainSnapshots is how many snapshots are kept: the newest, and a fallback in case it is unreadable.
const retainSnapshots = 2

const (
	metaFile     = "meta.json"
	metaFileCopy = "meta.copy" // checksummed copy of meta.json; raft checksums only state.bin
	stateFile    = "state.bin"
	unfinished   = ".tmp"
)

// Snapshots is raft's file snapshot store, with owner-only permissions and a checksum for every file.
type Snapshots struct {
	*raft.FileSnapshotStore
	dir string
	log hclog.Logger

	mu       sync.Mutex
	verified string // ID of the snapshot just verified at startup

	lastDir atomic.Pointer[string] // the directory of the snapshot that was finished last
}

// snapshotReport is the result of verifying the snapshots at startup.
type snapshotReport struct {
	*Snapshots
	newest     uint64 // index of the newest readable snapshot, or 0
	newestTerm uint64 // term of its last entry
	damaged    []*Damage
	// members is the newest raft configuration in any snapshot, and membersAt its index.
	members   raft.Configuration
	membersAt uint64
}

// openSnapshots opens or creates dir/snapshots and finds the newest readable snapshot.
func openSnapshots(dir string, log hclog.Logger) (found snapshotReport, err error) {
	s := &Snapshots{dir: filepath.Join(dir, "snapshots"), log: log}
	found.Snapshots = s
	if err := PrivateDir(s.dir); err != nil {
		return found, err
	}
	if err := s.removeUnfinished(); err != nil {
		return found, fmt.Errorf("snapshots %s: %w", s.dir, err)
	}
	prepareRaftsTest(s.dir)
	if s.FileSnapshotStore, err = raft.NewFileSnapshotStoreWithLogger(dir, retainSnapshots, log); err != nil {
		return found, fmt.Errorf("snapshots %s: %w", dir, err)
	}
	ids, err := s.ids()
	if err != nil {
		return found, err
	}
	for _, id := range ids {
		meta, err := s.readMeta(id)
		if err == nil && meta.ConfigurationIndex > found.membersAt {
			found.members, found.membersAt = meta.Configuration, meta.ConfigurationIndex
		}
		if err == nil && found.newest == 0 {
			err = s.verify(id, meta.CRC) // older snapshots are not read once a good one is found
		}
		if errno, ok := errors.AsType[syscall.Errno](err); ok && !unreadable(errno) {
			return found, err
		}
		if err != nil {
			found.damaged = append(found.damaged, &Damage{File: filepath.Join(s.dir, id), Index: indexOf(id), Cause: err})
		} else if found.newest == 0 {
			found.newest, found.newestTerm = meta.Index, meta.Term
			s.verified = id
			s.lastDir.Store(new(filepath.Join(s.dir, id)))
		}
	}
	return found, nil
}

// removeUnfinished removes snapshots that a crash left incomplete.
func (s *Snapshots) removeUnfinished() error {
	left, err := dirglob.In(s.dir, "*"+unfinished)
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

// ids returns the IDs of all snapshots, newest first.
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

// indexOf parses the log index from a snapshot ID.
func indexOf(id string) uint64 {
	var term, index uint64
	fmt.Sscanf(id, "%d-%d-", &term, &index) // on error the index stays 0, meaning unknown
	return index
}

// snapshotMeta is the contents of meta.json.
type snapshotMeta struct {
	raft.SnapshotMeta
	CRC []byte
}

// readMeta reads a snapshot's metadata. It first repairs a damaged meta.json from its copy.
func (s *Snapshots) readMeta(id string) (d snapshotMeta, err error) {
	dir := filepath.Join(s.dir, id)
	if err := s.repairMeta(dir); err != nil {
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

// verify checks a snapshot's state against its checksum.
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
		return fmt.Errorf("%s: %w", stateFile, checksum.ErrMismatch)
	}
	return nil
}

// repairMeta makes meta.json and its copy agree. The copy wins if its checksum is valid.
func (s *Snapshots) repairMeta(dir string) error {
	path := filepath.Join(dir, metaFile)
	data, err := os.ReadFile(path)
	if err != nil && !unreadable(err) {
		return err
	}
	copied, err := os.ReadFile(filepath.Join(dir, metaFileCopy))
	if err != nil && !unreadable(err) {
		return err
	}
	good, err := checksum.CutHeader(copied)
	switch {
	case err != nil && json.Valid(data):
		if err := atomicfile.Replace(filepath.Join(dir, metaFileCopy), checksum.PrependHeader(data)); err != nil {
			s.log.Warn("cannot write the copy of a snapshot's metadata; the next start retries", "path", dir, "error", err)
		}
		return nil
	case err != nil || bytes.Equal(good, data):
		return nil // readMeta reports any problem
	}
	s.log.Warn("damaged file is replaced by its copy, nothing is lost", "file", path)
	return atomicfile.Replace(path, good)
}

// Create implements raft.SnapshotStore. The snapshot's directory has the suffix .tmp until it is complete.
func (s *Snapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	if err := PrivateDir(s.dir); err != nil { // it may have been deleted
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
	return &sink{created, s, dir}, nil
}

// sink is a snapshot that is being written.
type sink struct {
	raft.SnapshotSink
	store *Snapshots
	dir   string
}

// Close implements raft.SnapshotSink.
func (s *sink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	s.store.lastDir.Store(&s.dir)
	return s.store.repairMeta(s.dir)
}

// List implements raft.SnapshotStore.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	if err := PrivateDir(s.dir); err != nil { // it may have been deleted
		return nil, err
	}
	return s.FileSnapshotStore.List()
}

// Open implements raft.SnapshotStore. For the snapshot just verified at startup, it skips raft's checksum pass over the
// whole file.
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	checked := s.verified == id
	s.verified = ""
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
