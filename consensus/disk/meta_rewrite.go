package disk

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/metadb"
	"go.etcd.io/bbolt"

	"muster/catalog/pkg/atomicfile"
)

// A start takes whichever of the database and its copy has the later transaction. But a new database counts its
// transactions from the beginning. Suppose that the copy from transaction 500 stayed beside it, and that a full disk kept
// the copy from being updated. The next start would prefer that copy to the votes of transactions 3 and 4.
//
// So a rewrite keeps two rules, wherever it is interrupted: the file that has the current metadata stays until the new
// database is durable, and the old copy is gone before the new database takes a write.

// rewriteFromDB rewrites a database that has the current metadata. On a full disk it opens that database as it is, so
// that the server can still answer from its data.
func (m *metaStore) rewriteFromDB(own metadata) error {
	m.data = own
	if err := m.steps(m.removeCopy); err != nil {
		return err
	}

	err := m.steps(m.buildDB)
	if atomicfile.IsFull(err) {
		m.log.Warn("the disk is full, so "+metadb.FileName+" has no copy for now", "error", err)
		return m.open()
	}
	if err != nil {
		return err
	}

	return m.steps(m.installDB, m.open, m.renewCopy)
}

// rewrite creates a database from metadata that only the copy has, if any file does.
func (m *metaStore) rewrite() error {
	return m.steps(m.buildDB, m.installDB, m.removeCopy, m.open, m.renewCopy)
}

// steps runs the steps of a rewrite until one fails.
func (m *metaStore) steps(steps ...func() error) error {
	for _, step := range steps {
		if m.beforeStep != nil {
			m.beforeStep()
		}
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (m *metaStore) removeCopy() error { return atomicfile.Remove(filepath.Join(m.dir, metaCopy)) }

// renewCopy writes the copy of a new database. As in update, it does no harm if that fails.
func (m *metaStore) renewCopy() error {
	err := m.db.View(func(tx *bbolt.Tx) error {
		m.data.TxID = tx.ID()
		return nil
	})
	if err == nil {
		m.updateCopy(atomicfile.Replace)
	}
	return err
}

func (m *metaStore) newDBPath() string { return filepath.Join(m.dir, metadb.FileName+".tmp") }

// buildDB writes the new database beside the old one. It leaves nothing behind if it fails.
func (m *metaStore) buildDB() error {
	if err := writeDB(m.newDBPath(), m.data); err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", m.newDBPath(), err), os.RemoveAll(m.newDBPath()))
	}
	return nil
}

func (m *metaStore) installDB() error {
	if err := os.Rename(m.newDBPath(), filepath.Join(m.dir, metadb.FileName)); err != nil {
		return err
	}
	return atomicfile.SyncDir(m.dir)
}

// writeDB creates a database with the given metadata, in place of whatever is at path.
func writeDB(path string, f metadata) error {
	if err := os.RemoveAll(path); err != nil {
		return err
	}
	db, err := bbolt.Open(path, 0o600, nil)
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		meta, err := tx.CreateBucket([]byte(metadb.MetaBucket))
		if err != nil {
			return err
		}
		stable, err := tx.CreateBucket([]byte(metadb.StableBucket))
		if err != nil {
			return err
		}
		if f.State.NextSegmentID > 0 {
			data, err := json.Marshal(f.State)
			if err != nil {
				return err
			}
			if err := meta.Put([]byte(metadb.MetaKey), data); err != nil {
				return err
			}
		}
		for k, v := range f.Stable {
			if err := stable.Put([]byte(k), v); err != nil {
				return err
			}
		}
		return nil
	})
	return errors.Join(err, db.Close())
}
