// Package atomicfile replaces and removes files so that a crash or power cut leaves either the old state or the new
// one.
package atomicfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// tempPrefix marks muster's temporary files.
const tempPrefix = ".tmp-muster-"

// fsync is a variable only so that a test can watch it, because a missing call would show only after a power cut.
var fsync = (*os.File).Sync

// Sweep removes the temporary files that an interrupted Replace left in a directory.
func Sweep(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range entries {
		if !strings.HasPrefix(f.Name(), tempPrefix) || f.IsDir() {
			continue
		}
		if err := os.Remove(filepath.Join(dir, f.Name())); err != nil {
			return err
		}
	}
	return nil
}

// Replace creates or replaces a file that only its owner can read. When it returns nil, the data is on disk.
func Replace(path string, data []byte) error {
	return ReplaceBy(path, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// Publish is Replace for a world-readable file.
func Publish(path string, data []byte) error {
	return replaceBy(path, 0o644, func(f *os.File) error {
		_, err := f.Write(data)
		return err
	})
}

// Share is Replace for a file that the members of a group can read too.
func Share(path string, data []byte, gid int) error {
	return replaceBy(path, 0o640, func(f *os.File) error {
		if err := f.Chown(-1, gid); err != nil {
			return err
		}

		_, err := f.Write(data)
		return err
	})
}

// ReplaceBy is Replace for streamed content. If write fails, the file is unchanged and ReplaceBy returns that error.
func ReplaceBy(path string, write func(io.Writer) error) error {
	return replaceBy(path, ownerOnly, func(f *os.File) error { return write(f) })
}

// ReplaceUnsynced is Replace without fsync. A process crash leaves the old or the new data, but a power cut may leave a
// damaged file. Use it for checksummed files that can be rebuilt.
func ReplaceUnsynced(path string, data []byte) error {
	temp := filepath.Join(filepath.Dir(path), tempPrefix+filepath.Base(path))
	if err := os.WriteFile(temp, data, ownerOnly); err != nil {
		return err
	}
	return os.Rename(temp, path)
}

// ownerOnly is the mode of new temporary files.
const ownerOnly = 0o600

func replaceBy(path string, mode fs.FileMode, write func(*os.File) error) (err error) {
	f, err := os.CreateTemp(filepath.Dir(path), tempPrefix+"*") // mode 0600
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, removeTemp(f))
		}
	}()
	if err := write(f); err != nil {
		return err
	}
	if mode != ownerOnly {
		if err := f.Chmod(mode); err != nil {
			return err
		}
	}
	if err := fsync(f); err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// removeTemp closes and removes a temporary file that may already be closed or renamed.
func removeTemp(f *os.File) error {
	err := f.Close()
	if errors.Is(err, fs.ErrClosed) {
		err = nil
	}
	if gone := os.Remove(f.Name()); gone != nil && !errors.Is(gone, fs.ErrNotExist) {
		err = errors.Join(err, gone)
	}
	return err
}

// Remove durably removes a file. A missing file is no error.
func Remove(path string) error {
	err := os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// SyncDir makes renames in a directory durable. It does nothing on Windows, which cannot sync a directory.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}

	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(fsync(d), d.Close())
}
