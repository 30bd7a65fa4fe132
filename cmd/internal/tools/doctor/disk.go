package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/shirou/gopsutil/v4/disk"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/dirglob"
	"muster/cmd/internal/terminal"

	"muster/cmd/internal/migration/consuldata"
)

// diskFacts describes the data directory.
type diskFacts struct {
	dir     string
	err     error // the directory could not be read
	mode    fs.FileMode
	foreign []string // files whose owner differs from that of the directory
	free    uint64   // bytes
	size    uint64   // of the file system; 0 if unknown
	syncs   []time.Duration
	syncErr error // the test write failed
}

func checkDisk(ctx context.Context, c *agentInfo) []Finding {
	dir, why := c.dataDir()
	var found []Finding
	if dir == c.settings.DataDir { // otherwise the path is relative
		if consul, remedy := consuldata.Unused(dir); consul != "" {
			found = warn(remedy, "%s holds Consul's data, which this agent does not use", consul)
		}
	}
	if why != "" {
		return append(found, skip("%s", why)...)
	}
	return append(found, inspectDisk(ctx, dir).evaluate()...)
}

// dataDir returns the agent's data directory, or the reason why it cannot be checked.
func (c *agentInfo) dataDir() (dir, why string) {
	switch {
	case c.settings.DataDir == "":
		return "", "everything is kept in memory"
	case c.self != nil && !filepath.IsAbs(c.settings.DataDir):
		return "", fmt.Sprintf("the agent's data_dir, %s, is relative to where it was started", c.settings.DataDir)
	}
	return c.settings.DataDir, ""
}

func inspectDisk(ctx context.Context, dir string) diskFacts {
	f := diskFacts{dir: dir}
	info, err := os.Stat(dir)
	if err != nil {
		f.err = err
		return f
	}
	f.mode = info.Mode().Perm()
	f.foreign, f.err = foreignFiles(dir, info)
	if usage, err := disk.UsageWithContext(ctx, dir); err == nil {
		f.free, f.size = usage.Free, usage.Total
	}
	f.syncs, f.syncErr = timeSyncs(ctx, dir)
	return f
}

// foreignFiles lists the files that another user owns. It goes three levels deep, which covers saved registrations.
func foreignFiles(dir string, of fs.FileInfo) ([]string, error) {
	owner, known := ownerOf(of)
	if !known {
		return nil, nil
	}
	var out []string
	for _, pattern := range []string{"*", "*/*", "*/*/*"} {
		names, err := dirglob.In(dir, pattern)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			info, err := os.Lstat(name)
			if errors.Is(err, fs.ErrNotExist) {
				continue // the agent has just removed it
			}
			if err != nil {
				return nil, err
			}
			if uid, _ := ownerOf(info); uid != owner {
				out = append(out, name)
			}
		}
	}
	return out, nil
}

const (
	syncWrites = 8
	syncBytes  = 4 << 10
)

// timeSyncs measures small writes with fsync, as raft makes them. It unlinks the file first, so that none remains if
// the disk hangs or doctor is killed.
func timeSyncs(ctx context.Context, dir string) (took []time.Duration, err error) {
	f, err := os.CreateTemp(dir, ".doctor-*")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := os.Remove(f.Name()); err != nil {
		return nil, err
	}
	for range syncWrites {
		if ctx.Err() != nil {
			return took, nil // the samples so far are enough
		}
		began := time.Now()
		if _, err := f.Write(make([]byte, syncBytes)); err != nil {
			return took, err
		}
		if err := f.Sync(); err != nil {
			return took, err
		}
		took = append(took, time.Since(began))
	}
	return took, nil
}

const (
	lowSpace  = 1 << 30
	noSpace   = 128 << 20
	slowSync  = 50 * time.Millisecond
	stuckSync = 1500 * time.Millisecond // a server disconnects when a write takes that long
)

func (f diskFacts) evaluate() []Finding {
	switch {
	case errors.Is(f.err, fs.ErrNotExist):
		return warn("the agent creates it at its first start, if it has permission", "%s does not exist", f.dir)
	case errors.Is(f.err, fs.ErrPermission), errors.Is(f.syncErr, fs.ErrPermission):
		return skipClosed(f.dir)
	case f.err != nil:
		return fail("check the disk", "%s: %v", f.dir, f.err)
	case atomicfile.IsFull(f.syncErr):
		return fail("free some space", "%s is full: %v", f.dir, f.syncErr)
	case f.syncErr != nil:
		return fail("check the disk", "%s cannot be written to: %v", f.dir, f.syncErr)
	}
	var out []Finding
	if len(f.foreign) > 0 {
		out = append(out, warn("chown them to the owner of "+f.dir+": the agent may not be able to write them",
			"other users own %s", shortList(f.foreign))...)
	}
	if f.mode&0o022 != 0 {
		out = append(out, warn("chmod go-w "+f.dir, "other users may write to %s (mode %04o), and replace files that the agent trusts", f.dir, f.mode)...)
	}
	switch {
	case f.size == 0:
	case f.free < noSpace:
		out = append(out, fail("free some space", "%s has %s left", f.dir, formatSize(f.free))...)
	case f.free < lowSpace || f.free < f.size/20:
		out = append(out, warn("free some space", "%s has %s left of %s", f.dir, formatSize(f.free), formatSize(f.size))...)
	}
	out = append(out, f.evaluateSyncs()...)
	if len(out) == 0 {
		return ok("%s has %s left, a write takes %s", f.dir, formatSize(f.free), f.median().Round(10*time.Microsecond))
	}
	return out
}

func (f diskFacts) median() time.Duration {
	if len(f.syncs) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(f.syncs))[len(f.syncs)/2]
}

func (f diskFacts) evaluateSyncs() []Finding {
	if len(f.syncs) == 0 {
		return nil
	}
	worst, median := slices.Max(f.syncs).Round(time.Millisecond), f.median().Round(time.Millisecond)
	switch {
	case worst >= stuckSync:
		return fail("give the agent a disk that no busy program shares", "a write took %s: a server whose disk is that slow disconnects from the others", worst)
	case median >= slowSync:
		return warn("give servers a faster disk: each change of the catalog waits for it", "a write takes %s", median)
	}
	return nil
}

// formatSize formats a number of bytes in MiB or GiB.
func formatSize(n uint64) string {
	if n >= 10<<30 {
		return fmt.Sprintf("%d GiB", n>>30)
	}
	return fmt.Sprintf("%d MiB", n>>20)
}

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
	case errors.Is(err, fs.ErrPermission):
		return skipClosed(dir)
	case err != nil:
		return warn("run doctor as root, or as the agent's user", "not known: %v", err)
	case len(damaged) > 0:
		return warn("check the disk. The agent's log says what each file held (`damaged file is not used`), and reference/files.md how to restore it. Then delete the files",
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
