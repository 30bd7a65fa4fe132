package atomicfile

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"muster/catalog/pkg/parallel"
)

// AtOnce is how many files a caller with thousands of them should sync at the same time. A file system serves all the
// syncs that are waiting with one flush of the disk. One after another, 3,000 syncs of 50 ms would take minutes.
const AtOnce = 256

// File is the content that a path should have.
type File struct {
	Path string
	Data []byte
}

// Place is [Replace] for up to [AtOnce] files of one directory. A power cut leaves the old or the new data in each, and the
// new data is certain only once the caller has called [SyncDir].
//
// It writes all files, then syncs all, and then renames all. Doing all three for each file in parallel is far slower: while
// ext4 commits one sync, a change of the directory waits for that commit, and blocks all the others.
func Place(files []File) (err error) {
	var temps []*os.File
	defer func() {
		if err != nil {
			for _, temp := range temps {
				err = errors.Join(err, removeTemp(temp))
			}
		}
	}()

	for _, f := range files {
		temp, err := os.CreateTemp(filepath.Dir(f.Path), tempPrefix+"*") // mode 0600
		if err != nil {
			return err
		}
		temps = append(temps, temp)

		if _, err := temp.Write(f.Data); err != nil {
			return err
		}
	}

	if err := syncAll(temps); err != nil {
		return err
	}

	for i, f := range files {
		if err := temps[i].Close(); err != nil {
			return err
		}
		if err := os.Rename(temps[i].Name(), f.Path); err != nil {
			return err
		}
	}
	return nil
}

// manyFiles is the number from which it pays to sync the whole file system, which also waits for the data of other programs.
// Parallel syncs share a flush only if they arrive together, and on a busy host they arrive one by one.
const manyFiles = 64

func syncAll(files []*os.File) error {
	if len(files) >= manyFiles {
		if done, err := syncTogether(files); done || err != nil {
			return err
		}
	}
	return cmp.Or(parallel.Map(len(files), AtOnce, func(i int) error { return fsync(files[i]) })...)
}

// SyncEach makes files or directories durable that were written without this package. It returns the first error.
func SyncEach(paths []string) error {
	return cmp.Or(parallel.Map(len(paths), AtOnce, func(i int) error { return SyncDir(paths[i]) })...)
}

// RemoveEach is [Remove] for many files, and syncs each directory only once. Until it returns, a power cut may bring back
// any of them. It stops at the first error.
func RemoveEach(paths []string) error {
	changed := map[string]bool{}
	var failure error

	for _, path := range paths {
		err := os.Remove(path)
		if err == nil {
			changed[filepath.Dir(path)] = true
		} else if !errors.Is(err, fs.ErrNotExist) {
			failure = err
			break
		}
	}

	// This is needed after an error too, because a second attempt will not find these files.
	for dir := range changed {
		failure = errors.Join(failure, SyncDir(dir))
	}
	return failure
}
