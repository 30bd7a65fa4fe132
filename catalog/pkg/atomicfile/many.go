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

// Place is [Replace] for one of many files in a directory. A power cut leaves the old data or the new, and the new data is
// certain only once the caller has called [SyncDir].
func Place(path string, data []byte) error {
	return placeBy(path, ownerOnly, func(f *os.File) error {
		_, err := f.Write(data)
		return err
	})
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
