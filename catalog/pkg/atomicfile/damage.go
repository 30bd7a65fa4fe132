package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// DamagedSuffix ends the names of files that were set aside because they are damaged.
const DamagedSuffix = ".damaged"

const (
	// maxDamaged bounds the number of damaged files that a directory keeps.
	maxDamaged = 32
	// maxSameName bounds the names tried for one file. The first works unless a directory has that name.
	maxSameName = 3
)

// GiveUp handles an unusable file that the program can do without. It renames a damaged file to end in DamagedSuffix.
// It leaves a file that may be intact but is unreadable now, for example because of its owner. The log names the file
// and what is lost.
func GiveUp(log *slog.Logger, path, lost string, cause error) {
	if !IsDamage(cause) {
		log.Error("file cannot be read and is not used; it stays in place for the next start", "file", path, "lost", lost, "error", Explain(cause))
		return
	}
	aside, err := setAside(path)
	if err != nil {
		log.Error("damaged file is not used, and cannot be renamed", "file", path, "lost", lost, "error", errors.Join(cause, Explain(err)))
		return
	}
	log.Error("damaged file is not used and was renamed", "file", path, "renamed_to", aside, "lost", lost, "error", cause)
}

// IsDamage reports whether err means damaged content rather than a possibly temporary system error.
func IsDamage(err error) bool {
	errno, isErrno := errors.AsType[syscall.Errno](err)
	return !isErrno || slices.Contains([]syscall.Errno{syscall.EISDIR, syscall.ENOTDIR, syscall.EIO, syscall.ELOOP}, errno)
}

// setAside renames a file, or a directory in its place, and returns the new name. It replaces an
// earlier damaged file of that name.
func setAside(path string) (aside string, err error) {
	for i := range maxSameName {
		aside = path + DamagedSuffix
		if i > 0 {
			aside = fmt.Sprintf("%s.%d%s", path, i+1, DamagedSuffix)
		}
		if err = os.Rename(path, aside); err == nil {
			return aside, errors.Join(pruneDamaged(filepath.Dir(path), aside), SyncDir(filepath.Dir(path)))
		}
	}
	return "", err
}

// pruneDamaged removes the oldest damaged files of a directory when there are too many.
func pruneDamaged(dir, newest string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var files []fs.FileInfo
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), DamagedSuffix) || !e.Type().IsRegular() || e.Name() == filepath.Base(newest) {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		files = append(files, info)
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, f := range files[min(len(files), maxDamaged-1):] {
		if err := os.Remove(filepath.Join(dir, f.Name())); err != nil {
			return err
		}
	}
	return nil
}

// IsFull reports whether an error says that the file system has no space left for this user.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// Explain adds the usual remedy to a file error, if there is one.
func Explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: the user that runs the agent must own the data directory and all files in it (chown -R)", err)
	case errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("%w: a file is in the place of a directory; move it away", err)
	case errors.Is(err, syscall.EISDIR):
		return fmt.Errorf("%w: a directory is in the place of a file; move it away", err)
	}
	return err
}

// Dir creates a directory that only its owner can read, unless it exists. It removes temporary files left by a crash.
func Dir(path string) error {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return Explain(err)
	}
	return Explain(Sweep(path))
}
