package gossip

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/contrib/testkit/testwait"
	"muster/metrics"
)

// All members learn each member's metadata, including tags that are set later.
// In real time, a member fails on a starved machine, and its return counts as another join.
func TestFormation(t *testing.T) { inVirtualTime(t, testFormation) }

func testFormation(t *testing.T, network *memoryNet) {
	reg := metrics.New(metrics.Build{})
	pools := form(t,
		network.agent("s1", server, func(c *Config) { c.Metrics = reg.Gossip.LAN }),
		network.agent("s2", server, func(c *Config) { c.Tags = map[string]string{"raft": "1"} }),
		network.agent("c1"),
	)
	got := byName(pools[2])["s2"]
	want := Member{
		Name: "s2", ID: "id-of-s2", Run: got.Run, Addr: netip.MustParseAddr("10.1.0.2"), Port: pools[1].Addr().Port(), Status: Alive, Since: got.Since,
		Server: true, Datacenter: "dc1", RPC: netip.MustParseAddrPort("10.1.0.2:8300"), Build: "1.2.3", Protocol: Protocol, Level: catalog.Level, Expect: 3,
		Tags: map[string]string{"raft": "1"}, Encryption: EncryptionOff, readsLabels: true,
	}
	if !reflect.DeepEqual(got, want) || time.Since(got.Since) > testwait.Timeout {
		t.Errorf("s2 is\n%+v, want\n%+v", got, want)
	}
	if c := byName(pools[0])["c1"]; c.Server || c.RPC.IsValid() {
		t.Errorf("the client is %+v", c)
	}
	for _, tags := range []map[string]string{{"raft": "1", "x": "y"}, nil, {"z": "1"}} {
		if err := pools[0].SetTags(tags); err != nil {
			t.Fatal(err)
		}
		for _, p := range pools {
			await(t, p, fmt.Sprint("tags ", tags), func(m map[string]Member) bool { return fmt.Sprint(m["s1"].Tags) == fmt.Sprint(tags) })
		}
	}
	if err := pools[0].SetTags(map[string]string{"k": strings.Repeat("v", 600)}); err == nil {
		t.Error("tags that do not fit were taken")
	}
	testwait.Until(t, "metrics", func() bool { return metricValue(t, reg, "muster_gossip_members", "alive") == 3 })
	if n := metricValue(t, reg, "muster_gossip_joins_total", ""); n != 2 {
		t.Errorf("%v joins are counted", n)
	}
}

func metricValue(t *testing.T, reg *metrics.Registry, name, label string) float64 {
	t.Helper()
	r, err := reg.Read()
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range append(r.Gauges, r.Counters...) {
		if v.Name == name && v.Labels["pool"] == "lan" && v.Labels["status"]+v.Labels["reason"] == label {
			return v.Value
		}
	}
	t.Fatalf("no %s %s", name, label)
	return 0
}

// A member that leaves is never marked failed, and one that dies is. Both can rejoin.
func TestLeaveAndFailure(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		cfgs := []Config{network.agent("a"), network.agent("b"), network.agent("leaves"), network.agent("dies")}
		pools := form(t, cfgs...)
		failures := recordFailures(pools[:2])
		if err := pools[2].Leave(t.Context()); err != nil {
			t.Error(err)
		}
		if err := pools[2].Leave(t.Context()); err != nil {
			t.Errorf("second leave: %v", err)
		}
		for _, p := range pools[:3] {
			awaitStatus(t, p, "leaves", Left)
		}
		stop(t, pools[2])
		stop(t, pools[3])
		for _, p := range pools[:2] {
			awaitStatus(t, p, "dies", Failed)
			if s := byName(p)["leaves"].Status; s != Left {
				t.Errorf("%s sees the member that left as %s", p.cfg.Name, s)
			}
		}
		if got := failures(); len(got) != 2 || strings.Contains(fmt.Sprint(got), "leaves by") {
			t.Errorf("declared failed: %v", got)
		}
		back := start(t, cfgs[3])
		left := start(t, cfgs[2])
		join(t, back, pools[1])
		join(t, left, pools[1])
		for _, p := range []*Pool{pools[0], pools[1], back, left} {
			await(t, p, "both to be back", func(m map[string]Member) bool { return len(m) == 4 && all(m, Alive) })
		}
	})
}

// An agent that leaves on a signal has 3 s for all steps. A pool of two needs the most rounds of gossip.
func TestSmallPoolBroadcastsQuickly(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		p := form(t, network.agent("a", defaultTiming), network.agent("b", defaultTiming))[0]
		timed := func(what string, limit time.Duration, do func() error) {
			began := time.Now()
			if err := do(); err != nil || time.Since(began) > limit {
				t.Errorf("%s took %v, want at most %v: %v", what, time.Since(began), limit, err)
			}
		}
		timed("SetTags", 600*time.Millisecond, func() error { return p.SetTags(map[string]string{"k": "v"}) })
		timed("Leave", 1200*time.Millisecond, func() error { return p.Leave(t.Context()) })
	})
}

// Leave does not wait if the agent is alone or its context has ended.
func TestLeaveAlone(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		p := start(t, network.agent("a"))
		if err := p.Leave(t.Context()); err != nil {
			t.Error(err)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		pools := form(t, network.agent("b"), network.agent("c"))
		_ = pools[0].Leave(ended)
		if n, err := New(agent("d")); err != nil {
			t.Error(err)
		} else {
			if err := n.Leave(t.Context()); !errors.Is(err, errNotRunning) {
				t.Errorf("leave before the start: %v", err)
			}
			stop(t, n)
			if err := n.Start(); err == nil {
				t.Error("started after Close")
			}
			if _, err := n.Join(t.Context(), []string{"127.0.0.1:1"}); !errors.Is(err, errNotRunning) {
				t.Errorf("join after the end: %v", err)
			}
		}
	})
}

// A restarted agent rejoins its saved members from another port. After a leave it does so only with RejoinAfterLeave.
func TestRejoinFromDisk(t *testing.T) {
	for _, tc := range []struct {
		name          string
		leave, rejoin bool
		back          bool
	}{
		{"killed", false, false, true},
		{"left", true, false, false},
		{"left, to come back", true, true, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, network *memoryNet) {
				dir := filepath.Join(t.TempDir(), "gossip")
				cfg := network.agent("a", withDir(dir), func(c *Config) { c.RejoinAfterLeave = tc.rejoin })
				pools := form(t, network.agent("b"), network.agent("c"), cfg)
				if tc.leave {
					if err := pools[2].Leave(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
				stop(t, pools[2])
				if info, err := os.Stat(filepath.Join(dir, membersFileName)); err != nil || info.Mode().Perm() != 0o600 {
					t.Errorf("%v, %v", info, err)
				}
				again := start(t, cfg)
				if !tc.back {
					if n := len(again.Members()); n != 1 {
						t.Errorf("knows %d members", n)
					}
					return
				}
				for _, p := range []*Pool{again, pools[0], pools[1]} {
					await(t, p, "the agent at its new port", func(m map[string]Member) bool {
						return len(m) == 3 && all(m, Alive) && m["a"].Port == again.Addr().Port()
					})
				}
			})
		})
	}
}

// Saved members are listed as remembered at the start, and fail if they stay silent. A damaged file does not prevent
// the start.
func TestRemembered(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		dir := t.TempDir()
		pools := form(t, network.agent("a", withDir(dir)), network.agent("gone"))
		stop(t, pools[0])
		stop(t, pools[1])
		again := start(t, network.agent("a", withDir(dir)))
		if m := byName(again)["gone"]; m.Status != Alive || !m.Remembered {
			t.Errorf("at the start: %+v", m)
		}
		awaitStatus(t, again, "gone", Failed)
		stop(t, again)

		if err := os.WriteFile(filepath.Join(dir, membersFileName), []byte(`{"Version":1,"Sum":"00","Body":{}}`), 0o600); err != nil {
			t.Fatal(err)
		}
		var j logBuffer
		if p := start(t, network.agent("a", withDir(dir), withLog(&j))); len(p.Members()) != 1 || len(j.lines("damaged")) != 1 {
			t.Errorf("with a damaged file: %v, %v", p.Members(), j.lines())
		}
	})
}

// An agent that lost its data directory is contacted by the members that knew it.
func TestReconnect(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("a"), network.agent("b"), network.agent("c"))
		at := pools[2].Addr()
		stop(t, pools[2])
		awaitStatus(t, pools[0], "c", Failed)
		awaitStatus(t, pools[1], "c", Failed)
		back := start(t, network.agent("c", func(c *Config) { c.Bind, c.ID = at, "new-id" }))
		for _, p := range []*Pool{back, pools[0], pools[1]} {
			await(t, p, "the wiped agent", func(m map[string]Member) bool { return len(m) == 3 && all(m, Alive) && m["c"].ID == "new-id" })
		}
	})
}

func TestReap(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("a", func(c *Config) { c.ReconnectTimeout = time.Second }), network.agent("b", func(c *Config) { c.LeftTimeout = time.Second }), network.agent("dies"), network.agent("leaves"))
		if err := pools[3].Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		stop(t, pools[2])
		await(t, pools[0], "the failed one to be forgotten", func(m map[string]Member) bool { _, ok := m["dies"]; return !ok && m["leaves"].Status == Left })
		await(t, pools[1], "the one that left to be forgotten", func(m map[string]Member) bool { _, ok := m["leaves"]; return !ok && m["dies"].Status == Failed })
	})
}

func TestForceLeave(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("a"), network.agent("b"), network.agent("c"), network.agent("x"), network.agent("y"))
		stop(t, pools[3])
		stop(t, pools[4])
		for _, p := range pools[:3] {
			awaitStatus(t, p, "x", Failed)
			awaitStatus(t, p, "y", Failed)
		}
		if err := pools[0].ForceLeave("nobody", false); !errors.Is(err, ErrUnknownMember) {
			t.Errorf("unknown member: %v", err)
		}
		if err := pools[0].ForceLeave("a", false); err != nil {
			t.Errorf("own name: %v", err)
		}
		if err := errors.Join(pools[0].ForceLeave("x", false), pools[1].ForceLeave("y", true)); err != nil {
			t.Fatal(err)
		}
		for _, p := range pools[:3] {
			awaitStatus(t, p, "x", Left)
			await(t, p, "y to be pruned", func(m map[string]Member) bool { _, ok := m["y"]; return !ok })
		}
		late := start(t, network.agent("late"))
		join(t, late, pools[2])
		awaitStatus(t, late, "x", Left)
		if m, ok := byName(late)["y"]; ok {
			t.Errorf("a newcomer hears of the pruned %+v", m)
		}
		back := start(t, network.agent("y"))
		join(t, back, pools[0])
		for _, p := range []*Pool{late, back, pools[0], pools[1], pools[2]} {
			awaitStatus(t, p, "y", Alive)
		}
	})
}

// A live member refutes a force-leave, with or without prune.
func TestForceLeaveIsRefuted(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("a"), network.agent("b"), network.agent("c"))
		for _, prune := range []bool{false, true} {
			_, run, _ := pools[0].members.find("c")
			if err := pools[0].ForceLeave("c", prune); err != nil {
				t.Fatal(err)
			}
			for _, p := range pools {
				await(t, p, "c to object", func(m map[string]Member) bool {
					_, now, _ := p.members.find("c")
					return now > run && len(m) == 3 && all(m, Alive)
				})
			}
		}
	})
}
