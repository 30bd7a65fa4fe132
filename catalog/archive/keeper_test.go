package archive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/command"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/state"
)

// keeperFixture runs a keeper in virtual time.
type keeperFixture struct {
	*testing.T
	dir     string
	state   *state.State
	leading atomic.Bool
	failing atomic.Bool
	elected time.Time // the agent does not lead before it
	retain  int
	log     lockedBuffer
	stop    context.CancelFunc
}

// lockedBuffer is a log that is read while it may be written.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// run starts a keeper with an interval of an hour. Its fields may be changed between attempts.
func (k *keeperFixture) run() {
	k.Helper()
	keeper, err := NewKeeper(KeeperConfig{
		Dir: k.dir, Interval: time.Hour, Retain: k.retain, Snapshot: k.state.Snapshot,
		Leading: k.leads, About: func() About { return About{Node: "n1"} }, Failed: k.failing.Store,
		Logger: slog.New(slog.NewTextHandler(&k.log, nil)),
	})
	if err != nil {
		k.Fatal(err)
	}
	ctx, cancel := context.WithCancel(k.Context())
	done := make(chan struct{})
	go func() { defer close(done); keeper.Run(ctx) }()
	k.stop = func() { cancel(); <-done }
}

func (k *keeperFixture) leads() bool { return k.leading.Load() && !time.Now().Before(k.elected) }

// expect advances time and then compares the directory's content.
func (k *keeperFixture) expect(what string, pass time.Duration, want ...string) {
	k.Helper()
	if pass > 0 {
		time.Sleep(pass) // virtual time
	}
	synctest.Wait()
	entries, err := os.ReadDir(k.dir)
	if err != nil {
		k.Fatal(err)
	}
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		k.Errorf("%s: %q, want %q", what, got, want)
	}
}

// inBubble runs a test that begins at midnight of 1 January 2000. The agent leads from one o'clock on.
func inBubble(t *testing.T, test func(k *keeperFixture)) {
	dir := filepath.Join(t.TempDir(), "a", "snapshots")
	synctest.Test(t, func(t *testing.T) {
		k := &keeperFixture{T: t, dir: dir, state: sample(t), retain: 2, elected: time.Now().Add(time.Hour)}
		k.leading.Store(true)
		k.run()
		defer func() { k.stop() }()
		test(k)
	})
}

func (k *keeperFixture) change() { apply(k, k.state, &command.SetKey{Key: []byte("key")}) }

// rebuild restarts the keeper with another state, and lets some hours pass. The index rises by one in each.
func (k *keeperFixture) rebuild(with *state.State, hours int) {
	k.stop()
	k.state = with
	k.run()

	for range hours {
		k.state.Advance(k.state.Applied() + 1)
		time.Sleep(time.Hour)
		synctest.Wait()
	}
}

func TestKeeperKeepsTheNewest(t *testing.T) {
	inBubble(t, func(k *keeperFixture) {
		foreign := []string{"muster-1-19990101T000000Z.snap.bak", "my.snap", "muster-007-19990101T000000Z.snap", "muster-1-19991301T000000Z.snap"}
		for _, name := range foreign {
			if err := os.WriteFile(filepath.Join(k.dir, name), nil, 0o600); err != nil {
				k.Fatal(err)
			}
		}
		const folder = "muster-1-19990101T000000Z.snap"
		if err := os.Mkdir(filepath.Join(k.dir, folder), 0o700); err != nil {
			k.Fatal(err)
		}
		foreign = append(foreign, folder)
		with := func(own ...string) []string { return append(own, foreign...) }

		k.expect("at the start", 0, with()...)
		k.expect("just before the first", time.Hour-time.Second, with()...)
		k.expect("the first", time.Second, with("muster-6-20000101T010000Z.snap")...)
		k.expect("nothing has moved", time.Hour, with("muster-6-20000101T010000Z.snap")...)
		k.change()
		k.expect("the second", time.Hour, with("muster-6-20000101T010000Z.snap", "muster-7-20000101T030000Z.snap")...)
		k.change()
		k.leading.Store(false)
		k.expect("not leading", 5*time.Hour, with("muster-6-20000101T010000Z.snap", "muster-7-20000101T030000Z.snap")...)
		k.leading.Store(true)
		k.expect("the third has stayed due", time.Second, with("muster-7-20000101T030000Z.snap", "muster-8-20000101T080001Z.snap")...)
	})
}

// After all servers lost their disks, the new cluster's snapshots push out all but the last good one.
func TestKeeperOfAnEmptyCluster(t *testing.T) {
	inBubble(t, func(k *keeperFixture) {
		k.change()
		k.expect("the first", time.Hour, "muster-7-20000101T010000Z.snap")
		k.change()
		k.expect("the second", time.Hour, "muster-7-20000101T010000Z.snap", "muster-8-20000101T020000Z.snap")
		k.rebuild(state.New(), 3)
		k.expect("the new cluster's", 0, "muster-8-20000101T020000Z.snap", "muster-2-20000101T040000Z.snap", "muster-3-20000101T050000Z.snap")
		if !strings.Contains(k.log.String(), "has less data than an older one") {
			k.Errorf("nothing is said of it:\n%s", &k.log)
		}
	})
}

func TestKeeperWritesPrivateArchives(t *testing.T) {
	inBubble(t, func(k *keeperFixture) {
		time.Sleep(time.Hour)
		synctest.Wait()
		path := filepath.Join(k.dir, "muster-6-20000101T010000Z.snap")
		file, err := os.Open(path)
		if err != nil {
			k.Fatal(err)
		}
		defer file.Close()
		m, err := Verify(file, nil)
		if err != nil || m.Index != 6 || m.Node != "n1" || !m.Created.Equal(time.Now()) {
			k.Errorf("%+v, %v", m, err)
		}
		for path, want := range map[string]os.FileMode{path: 0o600, k.dir: os.ModeDir | 0o700} {
			if info, err := os.Stat(path); err != nil || info.Mode() != want {
				k.Errorf("%s: mode %v, %v", path, info.Mode(), err)
			}
		}
	})
}

// A restart neither delays the next snapshot nor makes it early.
func TestKeeperKeepsScheduleAcrossRestarts(t *testing.T) {
	inBubble(t, func(k *keeperFixture) {
		k.expect("the first", time.Hour, "muster-6-20000101T010000Z.snap")
		k.change()
		for range 3 {
			k.stop()
			k.run()
			k.expect("after a restart", 15*time.Minute, "muster-6-20000101T010000Z.snap")
		}
		k.stop()
		k.run()
		k.expect("in its time", 15*time.Minute, "muster-6-20000101T010000Z.snap", "muster-7-20000101T020000Z.snap")
		k.change()
		k.stop()
		time.Sleep(5 * time.Hour)
		left := filepath.Join(k.dir, ".tmp-muster-123")
		if err := os.WriteFile(left, nil, 0o600); err != nil {
			k.Fatal(err)
		}
		k.run()
		k.expect("overdue, and what a crash left behind is gone", 0, "muster-7-20000101T020000Z.snap", "muster-8-20000101T070000Z.snap")
	})
}

// Dates in the future do not delay the first snapshot.
func TestKeeperWithAClockSetBack(t *testing.T) {
	inBubble(t, func(k *keeperFixture) {
		future := []string{"muster-4-20300101T000000Z.snap", "muster-5-20310101T000000Z.snap"}
		for _, name := range future {
			if err := os.WriteFile(filepath.Join(k.dir, name), nil, 0o600); err != nil {
				k.Fatal(err)
			}
		}
		k.stop()
		k.elected = time.Now()
		k.run()
		k.expect("at once", 0, "muster-5-20310101T000000Z.snap", "muster-6-20000101T000000Z.snap")
	})
}

func TestKeeperReportsFailuresAndContinues(t *testing.T) {
	inBubble(t, func(k *keeperFixture) {
		if err := errors.Join(os.Remove(k.dir), os.WriteFile(k.dir, nil, 0o600)); err != nil {
			k.Fatal(err)
		}
		time.Sleep(time.Hour)
		synctest.Wait()
		if !strings.Contains(k.log.String(), "periodic snapshot failed") || !k.failing.Load() {
			k.Errorf("log: %s", &k.log)
		}
		if err := os.Remove(k.dir); err != nil { // the keeper creates the directory again
			k.Fatal(err)
		}
		k.expect("soon after", retryAfter, "muster-6-20000101T010500Z.snap")
		if k.failing.Load() {
			k.Error("it is still said to fail")
		}
	})
}

// The keeper replaces a damaged backup of the current state.
func TestKeeperReplacesDamagedBackups(t *testing.T) {
	inBubble(t, func(k *keeperFixture) {
		const first = "muster-6-20000101T010000Z.snap"
		k.expect("the first", time.Hour, first)
		path := filepath.Join(k.dir, first)
		data, err := os.ReadFile(path)
		if err != nil {
			k.Fatal(err)
		}
		data[len(data)/2] ^= 1
		if err := os.WriteFile(path, data, 0o600); err != nil {
			k.Fatal(err)
		}
		k.expect("the second", time.Hour, "muster-6-20000101T020000Z.snap", first+atomicfile.DamagedSuffix)
		if !strings.Contains(k.log.String(), "damaged file is not used") {
			k.Errorf("log: %s", &k.log)
		}
	})
}

func TestKeeperConfig(t *testing.T) {
	taken := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(taken, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for why, cfg := range map[string]KeeperConfig{
		"directory is missing": {Interval: time.Hour, Retain: 1},
		"interval of 0s":       {Dir: t.TempDir(), Retain: 1},
		"the least is 1":       {Dir: t.TempDir(), Interval: time.Hour},
		"not a directory":      {Dir: taken, Interval: time.Hour, Retain: 1},
	} {
		if _, err := NewKeeper(cfg); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%v, want %q", err, why)
		}
	}
}

func TestInterruptedWritesFail(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	w := &interruptible{ctx, io.Discard}
	if _, err := Write(w, sample(t).Snapshot(), about); err != nil {
		t.Fatal(err)
	}
	cancel()
	if _, err := Write(w, sample(t).Snapshot(), about); err == nil || ctx.Err() == nil {
		t.Error("a snapshot was written to its end")
	}
}

func TestNewest(t *testing.T) {
	dir := t.TempDir()
	if index, made, err := Newest(dir, 100); err != nil || index != 0 || !made.IsZero() {
		t.Errorf("empty directory: %d, %v, %v", index, made, err)
	}
	for _, name := range []string{"muster-9-20260101T000000Z.snap", "muster-12-20260102T000000Z.snap", "muster-10-20260101T120000Z.snap", "mine.snap"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if index, made, err := Newest(dir, 100); err != nil || index != 12 || !made.Equal(time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)) {
		t.Errorf("%d, %v, %v", index, made, err)
	}
	if _, _, err := Newest(filepath.Join(dir, "none"), 100); err == nil {
		t.Error("a directory that is not there has a snapshot")
	}
}

func TestSnapshotsOfTheFuturePushOutNoRealOnes(t *testing.T) {
	inBubble(t, func(k *keeperFixture) {
		for _, name := range []string{"muster-4-20300101T000000Z.snap", "muster-5-20310101T000000Z.snap"} {
			if err := os.WriteFile(filepath.Join(k.dir, name), nil, 0o600); err != nil {
				k.Fatal(err)
			}
		}

		k.expect("the first", time.Hour, "muster-5-20310101T000000Z.snap", "muster-6-20000101T010000Z.snap")
		k.expect("nothing has changed", time.Hour, "muster-5-20310101T000000Z.snap", "muster-6-20000101T010000Z.snap")
		k.change()
		k.expect("the second", time.Hour, "muster-6-20000101T010000Z.snap", "muster-7-20000101T030000Z.snap")
	})
}

func TestAnEmptyClusterKeepsTheLastSnapshotOfALostOne(t *testing.T) {
	inBubble(t, func(k *keeperFixture) {
		k.expect("the first", time.Hour, "muster-6-20000101T010000Z.snap")
		k.state.Advance(100)
		k.change()
		k.expect("the last", time.Hour, "muster-6-20000101T010000Z.snap", "muster-101-20000101T020000Z.snap")

		rebuilt := state.New()
		rebuilt.Advance(9)
		k.rebuild(rebuilt, 3)
		k.expect("the new cluster has passed the index of the first", 0,
			"muster-101-20000101T020000Z.snap", "muster-11-20000101T040000Z.snap", "muster-12-20000101T050000Z.snap")
	})
}

// The server never runs for a whole interval, and leads three seconds after each start.
func TestKeeperOfAServerWithShortRuns(t *testing.T) {
	inBubble(t, func(k *keeperFixture) {
		restart := func(down time.Duration) {
			k.stop()
			k.change()
			time.Sleep(down)
			k.elected = time.Now().Add(3 * time.Second)
			k.run()
		}

		restart(0)
		k.expect("the first", time.Minute, "muster-7-20000101T000003Z.snap")
		restart(time.Minute)
		k.expect("a restart adds none", time.Minute, "muster-7-20000101T000003Z.snap")
		restart(10 * time.Hour)
		k.expect("one was due", time.Minute, "muster-7-20000101T000003Z.snap", "muster-9-20000101T100303Z.snap")
	})
}

func TestKeeperOfAnEmptiedCluster(t *testing.T) {
	inBubble(t, func(k *keeperFixture) {
		k.expect("the full one", time.Hour, "muster-6-20000101T010000Z.snap")

		k.rebuild(withService(k, "consul"), 4)
		k.expect("the full one stays", 0,
			"muster-6-20000101T010000Z.snap", "muster-1003-20000101T040000Z.snap", "muster-1004-20000101T050000Z.snap")
	})
}

func TestTheLastFullSnapshotOutlastsTwoRebuilds(t *testing.T) {
	inBubble(t, func(k *keeperFixture) {
		k.state.Advance(100)
		k.expect("the full one", time.Hour, "muster-100-20000101T010000Z.snap")

		for range 2 {
			k.rebuild(state.New(), 3)
		}

		if _, err := os.Stat(filepath.Join(k.dir, "muster-100-20000101T010000Z.snap")); err != nil {
			k.Errorf("the full one is gone: %v", err)
		}
	})
}

func TestANewLeaderKeepsTheScheduleOfASharedDirectory(t *testing.T) {
	inBubble(t, func(k *keeperFixture) {
		const byFormerLeader = "muster-5-20000101T003000Z.snap"
		time.Sleep(30 * time.Minute)
		if err := os.WriteFile(filepath.Join(k.dir, byFormerLeader), nil, 0o600); err != nil {
			k.Fatal(err)
		}

		k.expect("the election adds none", 59*time.Minute, byFormerLeader)
		k.expect("in its time", time.Minute, byFormerLeader, "muster-6-20000101T013000Z.snap")
	})
}
