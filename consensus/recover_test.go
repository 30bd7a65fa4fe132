package consensus

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/state"
	"muster/consensus/logstore"
	"muster/consensus/raftnet"
	"muster/contrib/testkit/testwait"
)

func TestParsePeers(t *testing.T) {
	for _, tc := range []struct {
		name, text string
		err        string // expected error text; "" for success
	}{
		{"Consul's", `[{"id": "a", "address": "10.0.0.1:8300", "non_voter": false}, {"id": "b", "address": "10.0.0.2:8300", "non_voter": true}]`, ""},
		{"without suffrage", "[\n {\"id\": \"a\", \"address\": \"10.0.0.1:8300\"}\n]\n", ""},
		{"empty file", "", "1:1: "},
		{"not JSON", "[\n  {\"id\": a}\n]", "2:10: "},
		{"cut short", "[\n  {\"id\": \"a\"}", "2:14: "},
		{"addresses only", "[\"10.0.0.1:8300\"]", "1:16: "},
		{"wrong type", "[{\"id\": 7}]", "1:9: "},
		{"unknown field", "[{\"id\": \"a\",\n\"nonvoter\": true}]", "unknown field"},
		{"something behind", "[]\n[]", "2:2: "},
	} {
		t.Run(tc.name, func(t *testing.T) {
			servers, err := parsePeers([]byte(tc.text))
			if tc.err != "" {
				if err == nil || !strings.Contains(err.Error(), tc.err) {
					t.Errorf("%v, want %q", err, tc.err)
				}
				return
			}
			if err != nil || len(servers) == 0 || servers[0] != (Server{ID: "a", Address: "10.0.0.1:8300", Voter: true}) {
				t.Errorf("%+v, %v", servers, err)
			}
			if len(servers) == 2 && servers[1].Voter {
				t.Error("a non-voter has a vote")
			}
		})
	}
}

func writePeers(t *testing.T, dir, text string) string {
	t.Helper()
	path := filepath.Join(dir, logstore.PeersFile)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestRecoveryIsRefused(t *testing.T) {
	const self = `{"id": "` + nodeID + `", "address": "127.0.0.1:1"}`
	for _, tc := range []struct {
		name, text string
		state      bool
		want       string
	}{
		{"malformed", "[{]", true, "peers.json:1:3: "},
		{"nobody", "[]", true, "no server has a vote"},
		{"itself missing", `[{"id": "other", "address": "127.0.0.1:1"}]`, true, "this server, id " + nodeID},
		{"an id twice", "[" + self + "," + self + "]", true, "appears twice"},
		{"no state", "[" + self + "]", false, "no initial state"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir := t.TempDir()
			cfg := config(dir)
			cfg.Bootstrap = tc.state
			r, _ := start(t, cfg)
			if tc.state {
				awaitLead(t, r, true)
				put(t, r, "k")
			}
			r.Close()
			path := writePeers(t, dir, tc.text)
			withdrawn := filepath.Join(dir, divergenceFile)
			if err := os.WriteFile(withdrawn, []byte("its data differs\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			cfg.Transport = listen()
			if r, err := New(cfg, state.New()); err == nil || !strings.Contains(err.Error(), tc.want) {
				if err == nil {
					r.Close()
				}
				t.Fatalf("New: %v, want %q", err, tc.want)
			}
			// Both files are still there. Without them, the server starts as before.
			if err := errors.Join(os.Remove(path), os.Remove(withdrawn)); err != nil {
				t.Fatal(err)
			}
			if tc.state {
				cfg.Transport = listen()
				_, st := leader(t, cfg)
				expectKeys(t, st, "k")
			}
		})
	}
}

func TestRecoveryFromLostQuorum(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, nil)
		for range 3 {
			c.add(t.TempDir())
		}
		c.bootstrap()
		c.put(nil, keys("a", 50)...)
		last := c.members[0]
		c.expect([]*member{last}, "a/00049")
		for _, m := range c.members {
			m.Close()
		}
		for name, text := range map[string]string{
			"peers.json": `[{"id": "` + last.cfg.ID + `", "address": "` + last.cfg.Address + `", "non_voter": false}]`,
			"other":      "something of the operator's",
		} {
			if err := os.WriteFile(filepath.Join(last.cfg.Dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		c.start(last)
		awaitLead(t, last.Replica, true)
		expectKeys(t, last.state, keys("a", 50)...)
		put(t, last.Replica, "b")
		if got := last.Servers(); len(got) != 1 || !got[0].Leader {
			t.Errorf("configuration is %+v", got)
		}
		if _, err := os.Stat(filepath.Join(last.cfg.Dir, logstore.PeersFile)); !os.IsNotExist(err) {
			t.Errorf("peers.json is still there: %v", err)
		}
		if _, err := os.Stat(filepath.Join(last.cfg.Dir, logstore.PeersFile+".done")); err != nil {
			t.Error(err)
		}
		if !strings.Contains(last.log.String(), "recovery done") {
			t.Error("the log says nothing")
		}

		// The recovery survives a restart, and the cluster can grow again.
		c.restart(last)
		awaitLead(t, last.Replica, true)
		fresh := c.add(t.TempDir())
		for _, voter := range []bool{false, true} {
			if err := last.AddServer(testwait.Context(t), Server{ID: fresh.cfg.ID, Address: fresh.cfg.Address, Voter: voter}); err != nil {
				t.Fatal(err)
			}
		}
		c.expect([]*member{fresh}, append(keys("a", 50), "b")...)
	})
}

// requestRecovery writes the same peers.json for all survivors.
func requestRecovery(t *testing.T, survivors ...*member) {
	t.Helper()
	var peers []peer
	for _, m := range survivors {
		peers = append(peers, peer{ID: m.cfg.ID, Address: m.cfg.Address})
	}
	text, err := json.Marshal(peers)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range survivors {
		writePeers(t, m.cfg.Dir, string(text))
	}
}

func TestSecondRecoveryKeepsWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 1)
		m := c.members[0]
		var written []string
		lineages := map[catalog.Lineage]bool{}
		for _, round := range []string{"a", "b", "c"} {
			c.put(nil, keys(round, 20)...)
			written = append(written, keys(round, 20)...)
			// Servers of level 3 left this key after a recovery, and skipped the next recovery's snapshot if it was set.
			if err := m.store.Backend().Stable.Set([]byte("muster/recovered"), []byte(m.Ancestry().Lineage.String())); err != nil {
				t.Fatal(err)
			}
			c.stop(m)
			requestRecovery(t, m)
			c.start(m)
			c.leader()
			expectKeys(t, m.state, written...)
			lineages[m.state.Snapshot().Lineage()] = true
		}
		if len(lineages) != 3 {
			t.Errorf("three recoveries began %d histories", len(lineages))
		}
	})
}

// One survivor recovers twice, first with a wrong address for the other. Both must end up with the same lineage.
func TestRecoveryIsRepeated(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		c.stop(c.members...)
		a, b := c.members[0], c.members[1]
		requestRecovery(t, a, &member{cfg: Config{ID: b.cfg.ID, Address: "127.0.0.1:1", Dir: t.TempDir()}})
		c.start(a)
		first := a.state.Snapshot()
		c.stop(a)
		requestRecovery(t, a, b)
		c.start(a)
		if again := a.state.Snapshot(); again.Lineage() != first.Lineage() || again.Index != first.Index {
			t.Errorf("history %s at %d, after the first recovery %s at %d", again.Lineage(), again.Index, first.Lineage(), first.Index)
		}
		if !slices.Contains(a.Peers(), b.cfg.Address) {
			t.Errorf("peers are %v, without the corrected address %s", a.Peers(), b.cfg.Address)
		}
		c.start(b)
		c.put(c.members[2:], "after")
		c.expect([]*member{a, b}, "named", "after")
	})
}

// The leader of a recovered cluster keeps dialing a lost server, so it connects while that server is still loading its
// state.
func TestLostServerIsRefusedWhileItStarts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 1)
		m := c.members[0]
		recovered := raftnet.Handshake{ID: "survivor", Ancestry: m.Ancestry().Branch(catalog.NewLineage(), m.state.Applied())}
		c.put(nil, keys("only-here", 20)...)
		c.stop(m)
		m.cfg.Transport = c.net.listen(m.cfg.Address)
		r, err := New(m.cfg, state.New())
		if err != nil {
			t.Fatal(err)
		}
		dialed, verdict := make(chan struct{}), make(chan error, 1)
		go func() {
			close(dialed)
			_, conflict := handshaker{r}.Verify(recovered)
			verdict <- conflict
		}()
		<-dialed
		run(t, r)
		if <-verdict == nil {
			t.Error("it accepts a leader that lacks its committed entries")
		}
	})
}

// Two lost servers are a majority of the old configuration.
func TestLostServersElectNoSecondLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		survivor, lost := c.members[0], c.members[1:]
		c.expect(c.members, "named")
		c.stop(survivor)
		c.put([]*member{survivor}, "lost/1", "lost/2")
		c.expect(lost, "lost/2")
		c.stop(lost...)
		requestRecovery(t, survivor)
		c.start(survivor)
		awaitLead(t, survivor.Replica, true)
		for _, m := range lost {
			c.start(m)
			testwait.Until(t, "the withdrawal", func() bool { return errors.Is(m.votes.checkCandidacy(m.lastEntry(m.raft.Load())), leftBehind) })
			if m.Withdrawal() != leftBehind {
				t.Error("the withdrawal is not reported")
			}
		}

		// Undo the recovery: with the recovered server stopped, one restart lets the others continue.
		c.stop(survivor)
		c.restart(lost[0])
		c.put([]*member{survivor}, "after")
		c.expect(lost, "lost/2", "after")
		testwait.Until(t, "the withdrawal to end", func() bool { return !lost[1].votes.leftBehind.Load() })
	})
}

// One survivor has the longer log and the other the later term. The later term wins.
func TestRecoveryComparesTerms(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		old := c.strandLeader()
		c.put([]*member{old}, "acknowledged")
		rest := c.others(old)
		c.expect(rest, "acknowledged")
		c.stop(rest...)
		survivors := []*member{old, rest[0]}
		requestRecovery(t, survivors...)
		for _, m := range survivors {
			c.start(m)
		}
		c.put(rest[1:], "after")
		c.expect(survivors, "acknowledged", "after")
		c.expectNot(survivors, "never/00000")
		// Both must agree on where the old lineage ended, to treat a returning server alike.
		if got, want := old.Ancestry().Origins, rest[0].Ancestry().Origins; len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("the survivor with the older log left the old history at %v, the other at %v", got, want)
		}
	})
}
