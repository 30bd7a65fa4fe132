package local

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/atomicfile"
)

// save writes and removes files in steps, up to the first error. Each step is durable before the next begins, and changes
// all its files at the same time, because an adoption saves thousands while the host has no agent. The caller holds
// backlog.diskMu.
//
// Services go first, for crash safety: a check's own file may be deleted only after its service's file includes it, and a
// check file left without its service is recognized as an orphan.
func (d *disk) save(files []file) error {
	defer d.busySince.Store(nil)

	for _, dir := range []string{d.services, d.checks} {
		var written, removed []file
		for _, f := range files {
			switch {
			case filepath.Dir(f.path) != dir:
			case f.record != nil:
				written = append(written, f)
			default:
				removed = append(removed, f)
			}
		}

		if err := d.write(dir, written); err != nil {
			return err
		}
		if err := d.remove(dir, removed); err != nil {
			return err
		}
	}
	return nil
}

// write saves records and their tokens. The tokens go first, because a record without them would be synced with other
// permissions.
func (d *disk) write(dir string, files []file) error {
	records := make([]content, len(files))
	for i, f := range files {
		data, err := encodeRecord(*f.record)
		if err != nil {
			return err
		}
		records[i] = content{path: f.path, data: data}
	}

	// This code shows the cause to the client.
	if err := d.tokens.update(files, d.apply); err != nil {
		return catalog.Errorf(catalog.Unavailable, "save the token of a registration: %w", err)
	}
	if err := d.apply(dir, records); err != nil {
		return catalog.Errorf(catalog.Unavailable, "save registration: %w", err)
	}
	return nil
}

// remove deletes records, and then their tokens.
func (d *disk) remove(dir string, files []file) error {
	records := make([]content, len(files))
	for i, f := range files {
		records[i] = content{path: f.path}
	}

	if err := d.apply(dir, records); err != nil {
		return fmt.Errorf("delete registration: %w", err)
	}
	if err := d.tokens.update(files, d.apply); err != nil {
		return fmt.Errorf("delete the token of a registration: %w", err)
	}
	return nil
}

// content is what a file must contain.
type content struct {
	path string
	data []byte // nil: the file is removed
}

// apply changes files of one directory in any order, and makes that durable. It begins no further file after an error.
func (d *disk) apply(dir string, contents []content) error {
	contents = slices.DeleteFunc(slices.Clone(contents), func(c content) bool {
		d.noteProgress()
		return c.data == nil && isMissing(c.path) // on a read-only disk, even the removal of a missing file fails
	})
	if len(contents) == 0 {
		return nil
	}

	err := d.change(contents)

	// This is needed after an error too, because a second attempt will not find the files that were removed.
	syncErr := d.syncDir(dir)
	return cmp.Or(err, syncErr)
}

// change is apply without the sync of the directory.
func (d *disk) change(contents []content) error {
	var written []atomicfile.File
	for _, c := range contents {
		if c.data != nil {
			written = append(written, atomicfile.File{Path: c.path, Data: c.data})
			continue
		}

		if err := os.Remove(c.path); err != nil {
			return err
		}
		d.noteProgress()
	}

	for batch := range slices.Chunk(written, atomicfile.AtOnce) {
		if err := d.place(batch); err != nil {
			return err
		}
		d.noteProgress()
	}
	return nil
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

func (d *disk) noteProgress() { d.busySince.Store(new(time.Now())) }

// busyFor returns how long a save has been waiting for the disk without any progress, or 0. Any goroutine may call it.
func (d *disk) busyFor() time.Duration {
	if began := d.busySince.Load(); began != nil {
		return time.Since(*began)
	}
	return 0
}
