package consensus

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"muster/catalog"
	"muster/consensus/logstore"
	"muster/contrib/testkit/testwait"
)

// idleTime is how long the cluster in restartAlone runs after its last write.
const idleTime = 4 * time.Second

// restartAlone writes keys to a cluster of three on disk, stops it, and restarts one member. damage, if set, first gets
// the path of that member's commit file.
func restartAlone(t *testing.T, snapshot bool, damage func(path string), keys ...string) *member {
	t.Helper()
	c := newCluster(t, stableLeader)
	for range 3 {
		c.add(t.TempDir())
	}
	c.bootstrap()
	c.put(nil, "before the snapshot")
	m := c.members[0]
	c.expect(c.members, "before the snapshot")
	if snapshot {
		if err := m.Snapshot(testwait.Context(t)); err != nil {
			t.Fatal(err)
		}
	}
	c.put(nil, keys...)
	c.expect(c.members, keys...)
	time.Sleep(idleTime)
	for _, o := range c.members {
		if err := o.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if damage != nil {
		damage(filepath.Join(m.cfg.Dir, "committed"))
	}
	time.Sleep(time.Second)
	c.start(m)
	return m
}

// A server that finds no quorum still serves everything that it knew to be committed.
func TestStateSurvivesARestartWithoutMajority(t *testing.T) {
	for name, snapshot := range map[string]bool{"log only": false, "snapshot and log": true} {
		runSimulated(t, name, func(t *testing.T) {
			names := keys("k", 300) // more than one batch
			m := restartAlone(t, snapshot, nil, names...)
			expectKeys(t, m.state, append(names, "before the snapshot")...)
			fresh, err := m.Read(testwait.Context(t), catalog.Stale)
			if err != nil || fresh.KnownLeader || fresh.LastContact <= 0 || fresh.LastContact > 20*time.Second {
				t.Errorf("stale read: %+v, %v", fresh, err)
			}
			if m.Ready() || !m.Loaded() {
				t.Errorf("ready: %v, loaded: %v", m.Ready(), m.Loaded())
			}
			if got := m.ServersIndex(); got != 1 {
				t.Errorf("the configuration is at index %d, want 1", got)
			}
		})
	}
}

// With a damaged commit file, less is replayed, and never anything uncommitted.
func TestDamagedCommitIndex(t *testing.T) {
	skipIfShort(t)
	change := func(f func([]byte) []byte) func(string) {
		return func(path string) {
			data, err := os.ReadFile(path)
			if err != nil {
				panic(err)
			}
			if err := os.WriteFile(path, f(data), 0o600); err != nil {
				panic(err)
			}
		}
	}
	edit := func(f func(*logstore.CommitRecord)) func(string) {
		return func(path string) {
			withStore(path, func(s *logstore.Store) {
				c := s.LoadCommitted()
				f(&c)
				s.SaveApplied(c)
			})
		}
	}
	for name, tc := range map[string]struct {
		snapshot bool
		damage   func(string)
		warning  string
		loaded   bool
	}{
		"missing, no snapshot": {false, func(path string) { os.Remove(path) }, "", false},
		"missing":              {true, func(path string) { os.Remove(path) }, "", true},
		"emptied":              {true, change(func([]byte) []byte { return nil }), "", true},
		"cut short":            {true, change(func(b []byte) []byte { return b[:20] }), "truncated", true},
		"zeroed":               {true, change(func(b []byte) []byte { return make([]byte, len(b)) }), "truncated, or written by another version", true},
		"one bit":              {true, change(func(b []byte) []byte { b[19] ^= 1; return b }), "checksum does not match", true},
		"other term":           {true, edit(func(c *logstore.CommitRecord) { c.Term++ }), "is of term", true},
		"beyond the log":       {true, edit(func(c *logstore.CommitRecord) { c.Index += 1000 }), "log not found", true},
	} {
		runSimulated(t, name, func(t *testing.T) {
			m := restartAlone(t, tc.snapshot, tc.damage, "after it")
			if tc.warning != "" && !bytes.Contains([]byte(m.log.String()), []byte(tc.warning)) {
				t.Errorf("log lacks %q:\n%s", tc.warning, m.log)
			}
			if p, _ := m.state.Snapshot().Pair("after it"); p != nil {
				t.Error("an entry was applied that is not known to be committed")
			}
			_, err := m.Read(testwait.Context(t), catalog.Stale)
			if (err == nil) != tc.loaded || m.Loaded() != tc.loaded {
				t.Errorf("loaded: %v, stale read: %v", m.Loaded(), err)
			}
			if tc.loaded {
				expectKeys(t, m.state, "before the snapshot")
			}
		})
	}
}

// After a restart, raft delivers the replayed entries again. They must not be applied twice.
func TestReplayedEntriesAreAppliedOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, stableLeader)
		for range 3 {
			c.add(t.TempDir())
		}
		c.bootstrap()
		c.put(nil, keys("a", 200)...)
		m := c.others(c.leader())[0]
		c.expect(c.members, keys("a", 200)...)
		c.restart(m)
		c.put(nil, "then")
		c.expect(c.members, "then")
		testwait.Until(t, "the member to be ready", m.Ready)
		if err := m.Snapshot(testwait.Context(t)); err != nil {
			t.Error(err)
		}
		want := dump(t, c.leader().state)
		testwait.Until(t, "equal states", func() bool {
			for _, o := range c.members {
				if !bytes.Equal(dump(t, o.state), want) {
					return false
				}
			}
			return true
		})
	})
}

// withStore opens the store of the first member, which is stopped, given the path of its commit file.
func withStore(path string, use func(*logstore.Store)) {
	s, err := logstore.Open(logstore.Config{
		Dir: filepath.Dir(path), NodeID: id(0), DiskTimeout: time.Hour,
		Logger: slog.New(slog.DiscardHandler), RaftLogger: hclog.NewNullLogger(),
	})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	use(s)
}
