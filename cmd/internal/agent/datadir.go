package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"muster/catalog/pkg/atomicfile"
)

// consulsState is what Consul keeps below its data directory, servers and clients alike, and muster never does.
var consulsState = []string{"raft/raft.db", "serf/local.snapshot"}

// prepareDataDir makes the data directory, or takes the one that is there with the
// mode that somebody gave it. All in it is for this agent alone, whatever that is.
// One of Consul's is refused: its state would be left unread, and an agent that was to
// take over would begin with an empty catalog, in between the files that lead back.
func prepareDataDir(dir string, log *slog.Logger) error {
	if dir == "" {
		return nil
	}
	if err := writable(dir); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	for _, name := range consulsState {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return fmt.Errorf("data directory: %s holds state of Consul's (%s), which muster does not read: give it a directory of its own (data_dir, or -data-dir, which overrides the files)", dir, name)
		}
	}
	// Not refused: volumes of containers come like this, and nobody else is in there.
	if mode := info.Mode().Perm(); mode&0o022 != 0 {
		log.Warn("data directory can be written to by others, who may replace what this agent trusts",
			"directory", dir, "mode", fmt.Sprintf("%04o", mode), "remedy", "chmod go-w")
	}
	return endWithdrawalForRecovery(dir, log)
}

// writable makes a directory if it is missing, and fails if this process may not write there: volumes of
// containers often belong to root. What else may be wrong with the disk is told by the first write.
func writable(dir string) error {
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
