package doctor

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"
)

func TestEvaluateDisk(t *testing.T) {
	syncs := func(each ...time.Duration) []time.Duration { return each }
	const ms, gib = time.Millisecond, 1 << 30
	of := func(f diskFacts) diskFacts {
		f.dir = "/d"
		if f.syncs == nil && f.err == nil && f.syncErr == nil {
			f.syncs = syncs(2*ms, 3*ms, 90*ms)
		}
		return f
	}
	for _, v := range []findingsCase{
		{"well", of(diskFacts{free: 20 * gib, size: 40 * gib}).evaluate(), "ok /d has 20 GiB left, a write takes 3ms"},
		{"slow", of(diskFacts{free: 20 * gib, size: 40 * gib, syncs: syncs(60*ms, 70*ms, 80*ms)}).evaluate(), "warn a write takes 70ms"},
		{"stuck", of(diskFacts{free: 20 * gib, size: 40 * gib, syncs: syncs(ms, ms, 2000*ms)}).evaluate(),
			"FAIL a write took 2s: a server whose disk is that slow disconnects from the others"},
		{"filling", of(diskFacts{free: 900 << 20, size: 4 * gib}).evaluate(), "warn /d has 900 MiB left of 4096 MiB"},
		{"full", of(diskFacts{free: 10 << 20, size: 4 * gib}).evaluate(), "FAIL /d has 10 MiB left"},
		{"open", of(diskFacts{mode: 0o777}).evaluate(), "warn other users may write to /d (mode 0777), and replace files that the agent trusts"},
		{"root once", of(diskFacts{foreign: []string{"/d/raft"}}).evaluate(), "warn other users own /d/raft"},
		{"new", of(diskFacts{err: fs.ErrNotExist}).evaluate(), "warn /d does not exist"},
		{"not for us", of(diskFacts{err: fs.ErrPermission}).evaluate(), "skip this user may not use /d: run doctor with sudo to check it"},
		{"not to write", of(diskFacts{syncErr: fs.ErrPermission}).evaluate(), "skip this user may not use /d: run doctor with sudo to check it"},
		{"no space", of(diskFacts{syncErr: syscall.ENOSPC}).evaluate(), "FAIL /d is full: no space left on device"},
		{"broken", of(diskFacts{syncErr: errors.New("EIO")}).evaluate(), "FAIL /d cannot be written to: EIO"},
	} {
		v.check(t)
	}
}

func TestDamagedFilesAreFound(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.MkdirAll(filepath.Join(dir, "view", "dc1.damaged", "inner.damaged"), 0o700), os.MkdirAll(filepath.Join(dir, "raft", "damaged-20261219T194500.000Z", "wal"), 0o700), os.WriteFile(filepath.Join(dir, "node-id.damaged"), nil, 0o600),
		os.WriteFile(filepath.Join(dir, "node-id"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	found, err := damagedFiles(dir)
	_, missing := damagedFiles(filepath.Join(dir, "missing"))
	for _, v := range []findingsCase{
		{"two", evaluateFiles("/d", found, err), "warn the agent found 3 damaged files in /d, and runs without: node-id.damaged, raft/damaged-20261219T194500.000Z, view/dc1.damaged"},
		{"none", evaluateFiles("/d", nil, nil), "ok the agent found no damaged file in /d"},
		{"new", evaluateFiles("/d", nil, missing), "skip /d does not exist yet"},
		{"locked", evaluateFiles("/d", nil, fs.ErrPermission), "skip this user may not use /d: run doctor with sudo to check it"},
	} {
		v.check(t)
	}
}

// inspectDisk measures a real directory and leaves it unchanged.
func TestInspectDisk(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "raft", "wal"), 0o700); err != nil {
		t.Fatal(err)
	}
	f := inspectDisk(t.Context(), dir)
	if f.err != nil || f.syncErr != nil || len(f.syncs) != syncWrites || f.size == 0 || len(f.foreign) != 0 {
		t.Errorf("%+v", f)
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 1 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if f := inspectDisk(over, dir); f.syncErr != nil || len(f.syncs) != 0 {
		t.Errorf("when its time is over: %+v", f)
	}
	if f := inspectDisk(t.Context(), filepath.Join(dir, strconv.Itoa(1))); !errors.Is(f.err, fs.ErrNotExist) {
		t.Errorf("where there is none: %+v", f)
	}
}
