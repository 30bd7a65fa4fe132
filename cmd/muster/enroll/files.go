package enroll

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"muster/cmd/internal/image"
)

// owner is a user and a group.
type owner struct{ uid, gid int }

// caller leaves files to the user who runs the command.
var caller = owner{-1, -1}

// directory writes files for the agent. Root may be writing where the agent's user can plant links, so no path may
// lead out of it.
type directory struct {
	*os.Root
	owner owner
}

func openDirectory(path string, mode fs.FileMode) (*directory, error) {
	err := os.MkdirAll(path, mode)
	var root *os.Root
	if err == nil {
		root, err = os.OpenRoot(path)
	}
	return &directory{root, caller}, withSudoHint(err)
}

func withSudoHint(err error) error {
	switch {
	case !errors.Is(err, fs.ErrPermission):
		return err
	case image.Runs(os.Getenv):
		return fmt.Errorf("%w: the container runs as user %d, so give the mount to that user with `chown -R %[2]d`", err, os.Geteuid())
	}
	return fmt.Errorf("%w: run this command with sudo, or set -config-dir and -data-dir", err)
}

// write atomically replaces a file, and creates its directory if that is missing.
func (d *directory) write(name string, data []byte, mode fs.FileMode) error {
	if err := d.replace(name, data, mode); err != nil {
		return withSudoHint(fmt.Errorf("write %s: %w", filepath.Join(d.Name(), name), err))
	}
	return nil
}

func (d *directory) replace(name string, data []byte, mode fs.FileMode) error {
	parent, temp := filepath.Dir(name), name+".tmp"
	if err := d.Mkdir(parent, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	dir, err := d.Open(parent)
	if err != nil {
		return err
	}
	defer dir.Close()
	if parent != "." {
		if err := d.hand(dir); err != nil {
			return err
		}
	}
	_ = d.Remove(temp) // left by a crash; if it stays, the next call fails
	f, err := d.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err := errors.Join(err, d.hand(f), f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := d.Rename(temp, name); err != nil {
		return err
	}
	return dir.Sync()
}

// hand gives a file to the directory's owner.
func (d *directory) hand(f *os.File) error {
	if d.owner == caller {
		return nil
	}
	return f.Chown(d.owner.uid, d.owner.gid)
}

// has reports whether a file exists, or a directory has entries.
func (d *directory) has(name string) bool {
	entries, err := fs.ReadDir(d.FS(), name)
	return len(entries) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist)
}
