package disk

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
	"go.etcd.io/bbolt"

	"muster/catalog/pkg/atomicfile"
)

// metaCopy lies beside wal-meta.db and holds the same, with a checksum.
const metaCopy = "wal-meta.copy"

// facts are what wal-meta.db holds: the segments of the log, and the stable store with
// the term, the vote and our own keys.
type facts struct {
	State  types.PersistentState
	Stable map[string][]byte
	// TxID is the number of the transaction that wrote the facts.
	TxID int
	// Sum is the checksum of wal-meta.db as it was after that.
	Sum uint32
}

// metaStore keeps the facts in wal-meta.db, as the wal does, and in a copy. The database has
// no checksum over its contents, and its library may crash the process over a damaged
// file. So the file is opened only if it is, byte for byte, what was written last.
type metaStore struct {
	dir string
	log hclog.Logger

	mu    sync.Mutex // guards writing
	db    *bbolt.DB
	facts facts
	// voteTerm is the first half of a vote, which is written together with the second.
	voteTerm []byte
	stable   atomic.Pointer[map[string][]byte] // what readers see
}

// errNoMeta tells that term and vote are lost.
var errNoMeta = errors.New("neither it nor its copy " + metaCopy + " can be read, so the terms and votes of this server are lost. " +
	"Restore the data directory from a backup; or, if other servers hold the data, remove this server from the cluster " +
	"(muster operator raft remove-peer) and start it with an empty data directory")

// openMeta opens the store in a directory, or makes it. Of a damaged file and its copy the good one counts.
func openMeta(dir string, log hclog.Logger) (*metaStore, error) {
	path := filepath.Join(dir, metadb.FileName)
	file, err := os.ReadFile(path)
	if err != nil && !unreadable(err) {
		return nil, err
	}
	copied, copyErr := readCopy(filepath.Join(dir, metaCopy))
	m := &metaStore{dir: dir, log: log, facts: copied}
	if copyErr == nil && err == nil && checksum(file) == copied.Sum {
		return m, m.open()
	}
	missing := errors.Is(err, fs.ErrNotExist)
	var own facts
	if !missing {
		own, err = readDB(path)
	}
	switch {
	case err == nil && copyErr != nil:
		// The copy is missing in a directory of an older version.
		if !errors.Is(copyErr, fs.ErrNotExist) {
			log.Warn("damaged file is written again, nothing is lost", "file", filepath.Join(dir, metaCopy), "error", copyErr)
		}
		m.facts = own
	case err == nil && own.TxID > copied.TxID:
		m.facts = own // an older version wrote to it, or the copy was not written any more
	case copyErr == nil:
		if err == nil {
			err = errChecksum
		}
		log.Warn("damaged file is replaced by its copy, nothing is lost", "file", path, "error", err)
	case missing && errors.Is(copyErr, fs.ErrNotExist):
		if err := expectNoSegments(dir); err != nil {
			return nil, err
		}
		m.facts = facts{}
	default:
		return nil, &Damage{File: path, Cause: errNoMeta}
	}
	return m, m.rewrite()
}

// expectNoSegments fails if there is a log: the wal would remove it for want of a list of its segments.
func expectNoSegments(dir string) error {
	segments, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	if err == nil && len(segments) > 0 {
		err = &Damage{File: filepath.Join(dir, metadb.FileName), Cause: errNoMeta}
	}
	return err
}

// rewrite makes a new database of the facts. The copy is written first, so that a crash
// at any point leaves one file with all of them.
func (m *metaStore) rewrite() error {
	if m.facts.TxID > 0 {
		if err := m.writeCopy(atomicfile.Replace); err != nil {
			return err
		}
	}
	path := filepath.Join(m.dir, metadb.FileName)
	if err := writeDB(path, m.facts); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := m.open(); err != nil {
		return err
	}
	return m.update(atomicfile.Replace, func(*bbolt.Tx) error { return nil })
}

func (m *metaStore) open() (err error) {
	m.stable.Store(&m.facts.Stable)
	m.db, err = bbolt.Open(filepath.Join(m.dir, metadb.FileName), 0o600, nil)
	if err != nil {
		return fmt.Errorf("open %s: %w", metadb.FileName, err)
	}
	return nil
}

// fileWriter replaces a file.
type fileWriter func(path string, data []byte) error

// update changes the database, then the copy. The caller has changed the facts. A copy that
// cannot be written is only behind: the database counts while its transaction is newer.
func (m *metaStore) update(write fileWriter, change func(*bbolt.Tx) error) error {
	err := m.db.Update(func(tx *bbolt.Tx) error {
		m.facts.TxID = tx.ID()
		return change(tx)
	})
	if err != nil {
		return err
	}
	if err := m.writeCopy(write); err != nil {
		m.log.Warn("copy of "+metadb.FileName+" is not written", "error", err)
	}
	return nil
}

func (m *metaStore) writeCopy(write fileWriter) error {
	file, err := os.ReadFile(filepath.Join(m.dir, metadb.FileName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	m.facts.Sum = checksum(file)
	data, err := json.Marshal(m.facts)
	if err != nil {
		return err
	}
	return write(filepath.Join(m.dir, metaCopy), seal(data))
}

func readCopy(path string) (facts, error) {
	file, err := os.ReadFile(path)
	if err != nil {
		return facts{}, err
	}
	data, err := unseal(file)
	if err != nil {
		return facts{}, err
	}
	var f facts
	return f, json.Unmarshal(data, &f)
}

// Load implements types.MetaStore.
func (m *metaStore) Load(string) (types.PersistentState, error) { return m.facts.State, nil }

// CommitState implements types.MetaStore.
func (m *metaStore) CommitState(s types.PersistentState) error {
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.facts.State = s
	return m.update(atomicfile.Replace, func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte(metadb.MetaBucket)).Put([]byte(metadb.MetaKey), data)
	})
}

// GetStable implements types.MetaStore.
func (m *metaStore) GetStable(key []byte) ([]byte, error) {
	return bytes.Clone((*m.stable.Load())[string(key)]), nil
}

// Raft stores a vote under these keys, in this order, and grants it after the second.
const (
	keyVoteTerm      = "LastVoteTerm"
	keyVoteCandidate = "LastVoteCand"
)

// SetStable implements types.MetaStore. An election waits for these writes, so they cost few fsyncs: a vote is
// one transaction, and the copy is not synced. After a power cut the copy may be old or empty, and the database counts.
func (m *metaStore) SetStable(key, value []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	changes := map[string][]byte{string(key): bytes.Clone(value)} // nil deletes
	switch string(key) {
	case keyVoteTerm:
		m.voteTerm = bytes.Clone(value)
		return nil
	case keyVoteCandidate:
		if m.voteTerm != nil {
			changes[keyVoteTerm] = m.voteTerm
		}
	}
	stable := map[string][]byte{}
	maps.Copy(stable, m.facts.Stable)
	maps.Copy(stable, changes)
	maps.DeleteFunc(stable, func(_ string, v []byte) bool { return v == nil })
	m.facts.Stable = stable
	err := m.update(atomicfile.ReplaceUnsynced, func(tx *bbolt.Tx) (err error) {
		b := tx.Bucket([]byte(metadb.StableBucket))
		for k, v := range changes {
			if v == nil {
				err = errors.Join(err, b.Delete([]byte(k)))
			} else {
				err = errors.Join(err, b.Put([]byte(k), v))
			}
		}
		return err
	})
	if err == nil {
		m.stable.Store(&stable)
	}
	return err
}

// Close implements types.MetaStore.
func (m *metaStore) Close() error {
	if m.db == nil {
		return nil
	}
	return m.db.Close()
}
