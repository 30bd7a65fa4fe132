package consensus

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/state"
	"muster/consensus/logstore"
	"muster/contrib/testkit/testwait"
)

func TestBootstrapsOnce(t *testing.T) {
	dir := t.TempDir()
	cfg := config(dir)
	cfg.Bootstrap = false
	r, _ := start(t, cfg)
	if _, err := r.Read(testwait.Context(t), catalog.Default); catalog.CodeOf(err) != catalog.Unavailable || r.Ready() || r.Leader() != "" || len(r.Peers()) != 0 {
		t.Fatalf("a member of nothing: %v, ready %v, leader %q, peers %v", err, r.Ready(), r.Leader(), r.Peers())
	}
	r.Close()

	term := uint64(0)
	for round, again := range []bool{true, true, false} {
		cfg = config(dir)
		cfg.Bootstrap = again
		r, st := leader(t, cfg)
		if round > 0 {
			expectKeys(t, st, "kept")
		}
		put(t, r, "kept")
		if now := r.raft.Load().CurrentTerm(); now <= term {
			t.Errorf("term %d after %d", now, term)
		} else {
			term = now
		}
		// The address changes at each start, and the configuration must follow.
		testwait.Until(t, "the address update", func() bool { return len(r.Peers()) == 1 && r.Peers()[0] == cfg.Address })
		var first raft.Log
		if err := r.store.Backend().Log.GetLog(1, &first); err != nil || first.Type != raft.LogConfiguration || first.Term != 1 {
			t.Errorf("log begins with %v of term %d, %v", first.Type, first.Term, err)
		}
		r.Close()
	}
}

func TestDirectoryBelongsToOneNode(t *testing.T) {
	cfg := config(t.TempDir())
	r, _ := leader(t, cfg)
	put(t, r, "k")
	r.Close()
	other := cfg
	other.ID, other.Transport = "11111111-2222-3333-4444-555555555555", listen()
	_, err := New(other, state.New())
	if err == nil || !strings.Contains(err.Error(), "belongs to node id "+nodeID) || !strings.Contains(err.Error(), other.ID) {
		t.Fatalf("opened with another id: %v", err)
	}
	cfg.Transport = listen()
	leader(t, cfg) // the failed open released the directory
}

func TestStateWithoutNodeID(t *testing.T) {
	s := logstore.NewMemoryBackend()
	if err := s.Stable.SetUint64([]byte(keyRaftTerm), 7); err != nil {
		t.Fatal(err)
	}
	_, err := open(config(""), state.New(), func(hclog.Logger) (*logstore.Backend, error) { return s, nil })
	if err == nil || !strings.Contains(err.Error(), "without a node id") {
		t.Fatalf("open: %v", err)
	}
}

// The bootstrap crashes between writing the term and the log, or right after the log.
func TestInterruptedBootstrap(t *testing.T) {
	crash := errors.New("crash")
	for _, tc := range []struct {
		name string
		fail func(f *flakyStore)
	}{
		{"before the log", func(f *flakyStore) { f.logErr.Store(&crash) }},
		{"after the log", func(f *flakyStore) {
			marks := 0
			f.stableErr = func(key string) error {
				if key == keyBootstrap {
					if marks++; marks == 2 {
						return crash
					}
				}
				return nil
			}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := &flakyStore{InmemStore: raft.NewInmemStore()}
			tc.fail(f)
			snapshots := raft.NewInmemSnapshotStore()
			reopen := func(hclog.Logger) (*logstore.Backend, error) {
				return &logstore.Backend{Log: f, Stable: f, Snapshots: snapshots, Close: func() error { return nil }}, nil
			}
			if _, err := open(config(""), state.New(), reopen); !errors.Is(err, crash) && !strings.Contains(err.Error(), crash.Error()) {
				t.Fatalf("open: %v", err)
			}
			f.logErr.Store(nil)
			f.stableErr = nil
			r, err := open(config(""), state.New(), reopen)
			if err != nil {
				t.Fatal(err)
			}
			awaitLead(t, run(t, r), true)
			put(t, r, "k")
		})
	}
}

// The only voter does not wait for its heartbeat timeout, which is an hour here.
func TestOnlyVoterIsElectedImmediately(t *testing.T) {
	cfg := config("")
	cfg.HeartbeatTimeout = time.Hour
	r, _ := leader(t, cfg)
	put(t, r, "k")
}

func TestCheckServers(t *testing.T) {
	for _, tc := range []struct {
		name    string
		servers []Server
		text    string // expected error text; "" for success
	}{
		{"three", []Server{{ID: "a", Address: "h:1", Voter: true}, {ID: "b", Address: "h:2", Voter: true}, {ID: "c", Address: "[::1]:3"}}, ""},
		{"nobody", nil, "no server has a vote"},
		{"no vote", []Server{{ID: "a", Address: "h:1"}}, "no server has a vote"},
		{"others only", []Server{{ID: "b", Address: "h:1", Voter: true}}, "this server, id a, has no vote in it"},
		{"itself without a vote", []Server{{ID: "a", Address: "h:1"}, {ID: "b", Address: "h:2", Voter: true}}, "this server, id a, has no vote in it"},
		{"an id twice", []Server{{ID: "a", Address: "h:1", Voter: true}, {ID: "a", Address: "h:2", Voter: true}}, "server id a appears twice"},
		{"an address twice", []Server{{ID: "a", Address: "h:1", Voter: true}, {ID: "b", Address: "h:1", Voter: true}}, "server address h:1 appears twice"},
		{"no id", []Server{{Address: "h:1", Voter: true}}, "id is missing"},
		{"no port", []Server{{ID: "a", Address: "h", Voter: true}}, `address "h" is not host:port`},
		{"no host", []Server{{ID: "a", Address: ":1", Voter: true}}, `address ":1" is not host:port`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			err := checkServers(tc.servers, "a")
			if tc.text == "" && err != nil || tc.text != "" && (catalog.CodeOf(err) != catalog.Invalid || !strings.Contains(err.Error(), tc.text)) {
				t.Errorf("%v, want %q", err, tc.text)
			}
		})
	}
}

func TestBootstrapRequiresEmptyState(t *testing.T) {
	cfg := config(t.TempDir())
	cfg.Bootstrap = false
	alone := []Server{{ID: cfg.ID, Address: cfg.Address, Voter: true}}
	r, err := New(cfg, state.New())
	if err != nil {
		t.Fatal(err)
	}
	run(t, r)
	if r.HasState() {
		t.Fatal("an empty directory has state")
	}
	if err := r.Bootstrap(nil); catalog.CodeOf(err) != catalog.Invalid || r.HasState() {
		t.Fatalf("Bootstrap without servers: %v", err)
	}
	if err := r.Bootstrap(alone); err != nil {
		t.Fatal(err)
	}
	awaitLead(t, r, true)
	put(t, r, "k")
	if err := r.Bootstrap(alone); catalog.CodeOf(err) != catalog.Conflict || !r.HasState() {
		t.Fatalf("second Bootstrap: %v", err)
	}
	r.Close()

	cfg.Transport = listen()
	r, err = New(cfg, state.New())
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if err := r.Bootstrap(alone); catalog.CodeOf(err) != catalog.Conflict || !r.HasState() {
		t.Fatalf("Bootstrap after a restart, before Start: %v", err)
	}
}

func TestBootstrapBeforeStart(t *testing.T) {
	cfg := config(t.TempDir())
	cfg.Bootstrap = false
	r, err := New(cfg, state.New())
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Bootstrap([]Server{{ID: cfg.ID, Address: cfg.Address, Voter: true}}); err != nil {
		t.Fatal(err)
	}
	awaitLead(t, run(t, r), true)
	put(t, r, "k")
}

func TestOneServerBootstrapsAll(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, nil)
		for range 3 {
			c.add(t.TempDir())
		}
		if err := c.members[0].Bootstrap(c.servers()); err != nil {
			t.Fatal(err)
		}
		c.put(nil, "k")
		c.expect(c.members, "k")
		for _, m := range c.members {
			if err := m.Bootstrap(c.servers()); catalog.CodeOf(err) != catalog.Conflict || len(m.Servers()) != 3 {
				t.Errorf("a second Bootstrap: %v, servers %+v", err, m.Servers())
			}
		}
	})
}

// After a crash in Bootstrap, the member is either bootstrapped or can be bootstrapped again.
func TestInterruptedClusterBootstrap(t *testing.T) {
	crash := errors.New("crash")
	for _, tc := range []struct {
		name    string
		logFail bool
		markNo  int // which write of the bootstrap mark fails; 0 for none
		founded bool
	}{
		{"before anything", false, 1, false},
		{"before the log", true, 0, false},
		{"after the log", false, 2, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := &flakyStore{InmemStore: raft.NewInmemStore()}
			if tc.logFail {
				f.logErr.Store(&crash)
			}
			marks := 0
			f.stableErr = func(key string) error {
				if key == keyBootstrap {
					if marks++; marks == tc.markNo {
						return crash
					}
				}
				return nil
			}
			cfg := config("")
			cfg.Bootstrap = false
			snapshots := raft.NewInmemSnapshotStore()
			reopen := func() *Replica {
				r, err := open(cfg, state.New(), func(hclog.Logger) (*logstore.Backend, error) {
					return &logstore.Backend{Log: f, Stable: f, Snapshots: snapshots, Close: func() error { return nil }}, nil
				})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { r.Close() })
				return r
			}
			servers := []Server{{ID: cfg.ID, Address: cfg.Address, Voter: true}}
			r := reopen()
			if err := r.Bootstrap(servers); catalog.CodeOf(err) != catalog.Unavailable {
				t.Fatalf("Bootstrap: %v", err)
			}
			f.logErr.Store(nil)
			f.stableErr = nil
			if r = reopen(); r.HasState() != tc.founded {
				t.Fatalf("state after the crash: %v", r.HasState())
			}
			if !tc.founded {
				if err := r.Bootstrap(servers); err != nil {
					t.Fatal(err)
				}
			}
			awaitLead(t, run(t, r), true)
			put(t, r, "k")
		})
	}
}

// A member whose bootstrap was interrupted may have voted since. Its term must be kept.
func TestBootstrapRepairKeepsVotes(t *testing.T) {
	for _, tc := range []struct{ term, want uint64 }{{0, 0}, {1, 0}, {2, 2}, {7, 7}} {
		s := logstore.NewMemoryBackend()
		if err := errors.Join(s.Stable.Set([]byte(keyBootstrap), []byte(bootstrapBegun)), s.Stable.SetUint64([]byte(keyRaftTerm), tc.term)); err != nil {
			t.Fatal(err)
		}
		if err := repairInterruptedBootstrap(s); err != nil {
			t.Fatal(err)
		}
		if got, err := s.Stable.GetUint64([]byte(keyRaftTerm)); got != tc.want || err != nil {
			t.Errorf("term %d became %d, %v", tc.term, got, err)
		}
	}
}
