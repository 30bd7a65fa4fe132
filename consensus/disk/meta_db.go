package disk

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/hashicorp/raft-wal/metadb"
	"go.etcd.io/bbolt"
)

// readDB reads the metadata from a database that may be damaged. bbolt panics on some damage, and faults when it reads
// past the end of a truncated file.
func readDB(path string) (f metadata, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			f, err = metadata{}, fmt.Errorf("database cannot be read: %v", p)
		}
	}()
	if info, err := os.Stat(path); err != nil || info.Size() == 0 {
		return metadata{}, errors.Join(err, errors.New("file is empty")) // bbolt would initialize it
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return metadata{}, err
	}
	defer db.Close()
	f.Stable = map[string][]byte{}
	err = db.View(func(tx *bbolt.Tx) error {
		f.TxID = tx.ID()
		meta, stable := tx.Bucket([]byte(metadb.MetaBucket)), tx.Bucket([]byte(metadb.StableBucket))
		if meta == nil || stable == nil {
			return errors.New("a part of the database is missing")
		}
		if raw := meta.Get([]byte(metadb.MetaKey)); raw != nil {
			if err := json.Unmarshal(raw, &f.State); err != nil {
				return err
			}
		}
		return stable.ForEach(func(k, v []byte) error {
			f.Stable[string(k)] = append([]byte{}, v...)
			return nil
		})
	})
	return f, err
}

// writeDB atomically replaces the database by a new one with the given metadata.
func writeDB(path string, f metadata) error {
	temp := path + ".tmp"
	if err := os.RemoveAll(temp); err != nil {
		return err
	}
	db, err := bbolt.Open(temp, 0o600, nil)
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
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	return errors.Join(os.Rename(temp, path), syncDir(filepath.Dir(path)))
}

// syncDir makes renames in a directory durable.
func syncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
