// Package datadir prepares the agent's data directory and keeps the node ID in it.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"muster/catalog/pkg/atomicfile"
	"muster/cmd/internal/migration/consuldata"
)

// Prepare creates the data directory, or accepts an existing one with its mode. The files in it are always private. An
// empty dir means that the agent runs in memory.
//
// Prepare refuses a data directory of Consul. The agent would ignore that state, start with an empty catalog, and mix
// its files with those needed for a rollback.
func Prepare(dir string, log *slog.Logger) error {
	if dir == "" {
		return nil
	}
	if err := ensureWritable(dir); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	if name := consuldata.StateFile(dir); name != "" {
		return fmt.Errorf("data directory: %s holds state of Consul's (%s), which muster does not read: give it a directory of its own (data_dir, or -data-dir, which overrides the files)", dir, name)
	}
	// This is only a warning, because container volumes often have this mode and no other users.
	if mode := info.Mode().Perm(); mode&0o022 != 0 {
		log.Warn("data directory can be written to by others, who may replace what this agent trusts",
			"directory", dir, "mode", fmt.Sprintf("%04o", mode), "remedy", "chmod go-w")
	}
	return nil
}

// ensureWritable creates dir if it is missing, and fails if this process may not write to it. Container volumes often
// belong to root. Other disk errors surface at the first real write.
func ensureWritable(dir string) error {
	err := atomicfile.Dir(dir)
	if err == nil {
		try, failed := os.CreateTemp(dir, ".writable-")
		if failed == nil {
			return errors.Join(try.Close(), os.Remove(try.Name()))
		}
		if errors.Is(failed, fs.ErrPermission) {
			err = failed
		}
	}
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("this agent runs as user %d, who cannot write to %s: run `chown -R %[1]d %[2]s` on the host, or start the agent as the directory's owner", os.Getuid(), dir)
	}
	return err
}

// Path returns the path of name in the data directory, or "" if the agent runs in memory.
func Path(dir, name string) string {
	if dir == "" {
		return ""
	}
	return filepath.Join(dir, name)
}

// MakeDir creates a subdirectory of the data directory and removes temporary files that a crash left in it. It does
// nothing if the agent runs in memory.
func MakeDir(dir, name string) error {
	if dir == "" {
		return nil
	}
	if err := atomicfile.Dir(Path(dir, name)); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	return nil
}
