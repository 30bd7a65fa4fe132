package doctor

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"muster/catalog/pkg/atomicfile"
	"muster/cmd/internal/terminal"
)

// checkFiles finds the files that the agent renamed because they are damaged.
func checkFiles(_ context.Context, c *agentInfo) []Finding {
	dir, why := c.dataDir()
	if why != "" {
		return skip("%s", why)
	}
	damaged, err := damagedFiles(dir)
	return evaluateFiles(dir, damaged, err)
}

func evaluateFiles(dir string, damaged []string, err error) []Finding {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return skip("%s does not exist yet", dir)
	case err != nil:
		return warn("run doctor as root, or as the agent's user", "not known: %v", err)
	case len(damaged) > 0:
		return warn("check the disk. The agent's log says what each file held (`damaged file is not used`), and operations.md how to restore it. Then delete the files",
			"the agent found %s in %s, and runs without: %s", terminal.Count(len(damaged), "damaged file"), dir, shortList(damaged))
	}
	return ok("the agent found no damaged file in %s", dir)
}

// damagedFiles lists the files in a data directory that were renamed as damaged. Damaged raft logs are in one directory
// per incident.
func damagedFiles(dir string) (out []string, err error) {
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist) && path != dir:
			return nil // the agent has just removed it
		case err != nil:
			return err
		case !strings.HasSuffix(path, atomicfile.DamagedSuffix) && !strings.HasPrefix(path, filepath.Join(dir, "raft", "damaged-")):
			return nil
		}
		out = append(out, strings.TrimPrefix(path, dir+string(filepath.Separator)))
		if e.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	return out, err
}
