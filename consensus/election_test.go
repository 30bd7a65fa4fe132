package consensus

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"

	"muster/catalog"
	"muster/consensus/logstore"
	"muster/contrib/testkit/testwait"
)

func TestElectionRank(t *testing.T) {
	list := []Server{
		{ID: "c", Voter: true}, {ID: "a", Voter: true}, {ID: "n"}, {ID: "b", Voter: true},
	}
	for _, tc := range []struct {
		name, id, leader string
		servers          []Server
		want             int
	}{
		{"first", "a", "", list, 0},
		{"last", "c", "", list, 2},
		{"the leader has no turn", "b", "a", list, 0},
		{"nor is it counted", "c", "a", list, 1},
		{"a leader behind it", "a", "c", list, 0},
		{"no vote", "n", "a", list, -1},
		{"a stranger", "x", "a", list, -1},
		{"itself", "a", "a", list, -1},
		{"nobody", "a", "", nil, -1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := electionRank(tc.id, tc.leader, tc.servers); got != tc.want {
				t.Errorf("rank %d, want %d", got, tc.want)
			}
		})
	}
}

// forceTimeoutCheck leaves the timeouts unchanged, and starts no election while there is a leader.
func TestForceTimeoutCheckIsHarmless(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		l := c.leader()
		term := l.Term()
		for _, m := range c.members {
			raft := m.raft.Load()
			before := raft.ReloadableConfig().HeartbeatTimeout
			for range 20 {
				if err := m.forceTimeoutCheck(raft); err != nil {
					t.Fatal(err)
				}
			}
			if raft.ReloadableConfig().HeartbeatTimeout != before {
				t.Error("the timing has changed")
			}
		}
		put(t, l.Replica, "k")
		if l.Term() != term || !l.IsLeader() {
			t.Errorf("term %d became %d", term, l.Term())
		}
	})
}

// Each write takes longer than the disk timeout, and a vote longer than the longest election timeout of a fast disk.
func TestElectionOnSlowDisks(t *testing.T) {
	const slow = 300 * time.Millisecond
	for name, disks := range map[string][]time.Duration{"all": {slow, slow, slow}, "a majority": {0, slow, slow}} {
		runSimulated(t, name, func(t *testing.T) {
			c := newCluster(t, func(cfg *Config) { cfg.HeartbeatTimeout, cfg.DiskTimeout = 250*time.Millisecond, 250*time.Millisecond })
			for _, takes := range disks {
				c.stores = func(string) (*logstore.Backend, error) {
					s := slowStore{raft.NewInmemStore(), takes}
					return &logstore.Backend{Log: s, Stable: s, Snapshots: logstore.NewMemorySnapshots(), Close: func() error { return nil }}, nil
				}
				c.add("")
			}
			for _, m := range c.members {
				// The first writes exceed the disk timeout, so the call fails. The bootstrap still completes, here or
				// through another server.
				if err := m.Bootstrap(c.servers()); err != nil && !errors.Is(err, errDiskTimeout) && catalog.CodeOf(err) != catalog.Unavailable && catalog.CodeOf(err) != catalog.Conflict {
					t.Fatal(err)
				}
			}
			c.put(nil, "k")
			c.expect(c.members, "k")
			testwait.Until(t, "the slow disk warning", func() bool { return strings.Contains(c.members[2].log.String(), "the disk is slow") })
		})
	}
}

// Package disk merges a vote's two writes by raft's key names. Both values must survive a restart.
func TestVoteIsStoredWhole(t *testing.T) {
	cfg := config(t.TempDir())
	r, _ := leader(t, cfg)
	term := r.Term()
	r.Close()
	s, err := logstore.OpenDiskBackend(cfg.Dir, fs.New(), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	voted, err := s.Number("LastVoteTerm")
	if candidate, _ := s.Value("LastVoteCand"); err != nil || voted != term || candidate != cfg.Address {
		t.Errorf("vote for %q in term %d (%v), want %q in term %d", candidate, voted, err, cfg.Address, term)
	}
}
