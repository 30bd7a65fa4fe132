package gossip

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// When a server suspects a dead client, all members mark it failed long before memberlist's probes would.
func TestSuspectDeadMember(t *testing.T) {
	pools := form(t, agent("s1", server, defaultTiming), agent("s2", server, defaultTiming), agent("c1", defaultTiming), agent("c2", defaultTiming))
	began := time.Now()
	stop(t, pools[3])
	pools[0].Doubt("c2", 0)
	for _, p := range pools[:3] {
		awaitStatus(t, p, "c2", Failed)
	}
	t.Logf("failed for all after %v", time.Since(began))
	back := start(t, agent("c2", defaultTiming))
	join(t, back, pools[0])
	for _, p := range pools[:3] {
		awaitStatus(t, p, "c2", Alive)
	}
}

// A member that restarts and dies again is detected as fast, even while its first failure is still being announced.
func TestSuspectMemberThatDiesAgain(t *testing.T) {
	pools := form(t, agent("s1", server, defaultTiming), agent("s2", server, defaultTiming), agent("c1", defaultTiming))
	pools[0].doubtsMu.Lock()
	pools[0].doubted["c1"] = byName(pools[0])["c1"].Run - 1
	pools[0].doubtsMu.Unlock()
	began := time.Now()
	stop(t, pools[2])
	pools[0].Doubt("c1", 0)
	for _, p := range pools[:2] {
		awaitStatus(t, p, "c1", Failed)
	}
	if took := time.Since(began); took > 5*time.Second { // probes alone need more than 6 s
		t.Errorf("it was found after %v", took)
	}
}

// Suspecting a live member does not fail it.
func TestSuspectLiveMember(t *testing.T) {
	pools := form(t, agent("s1", server, defaultTiming), agent("s2", server, defaultTiming), agent("c1", defaultTiming))
	failures := recordFailures(pools)
	pools[0].Doubt("c1", 0)
	pools[0].Doubt("c1", 0) // a duplicate
	pools[0].Doubt("s1", 0) // itself
	pools[0].Doubt("nobody", 0)
	until(t, "the doubt to end", func() bool {
		pools[0].doubtsMu.Lock()
		defer pools[0].doubtsMu.Unlock()
		return len(pools[0].doubted)+len(pools[0].doubts) == 0
	})
	if failed := failures(); len(failed) > 0 {
		t.Errorf("declared failed: %v", failed)
	}
}

// A member that is wrongly declared dead refutes it.
func TestWrongDeathIsRefuted(t *testing.T) {
	pools := form(t, agent("s1", server, defaultTiming), agent("s2", server, defaultTiming), agent("c1", defaultTiming))
	before := byName(pools[0])["c1"]
	pools[0].declareDead(before)
	await(t, pools[0], "c1 to be alive again", func(all map[string]Member) bool {
		return all["c1"].Status == Alive && all["c1"].Since.After(before.Since)
	})
	awaitStatus(t, pools[1], "c1", Alive) // it may have seen the refutation first
}

func TestWatchList(t *testing.T) {
	member := func(name string, server bool, level int, s Status) Member {
		return Member{Name: name, Server: server, Level: level, Status: s}
	}
	members := []Member{
		member("a", true, pingRequestLevel, Alive), member("b", true, pingRequestLevel, Failed), member("c", true, pingRequestLevel, Alive),
		member("d", true, pingRequestLevel, Alive), member("new", false, pingRequestLevel, Alive),
		member("old1", false, 2, Alive), member("old2", true, 2, Alive), member("old3", false, 0, Alive), member("old4", false, 2, Left), member("old5", false, 2, Alive),
	}
	for self, want := range map[string][]string{
		"a": {"c", "old1", "old5"}, // b has failed, and the server that feeds "new" watches it
		"c": {"d", "old2"},
		"d": {"a", "old3"},
		"b": nil, "new": nil,
	} {
		b := newMemberTable(self, retention{}, nil, nil)
		for _, m := range members {
			b.byName[m.Name] = &entry{Member: m}
		}
		var got []string
		for _, m := range b.watchList() {
			got = append(got, m.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s looks after %v, want %v", self, got, want)
		}
	}
}

// Each server is watched by as many servers as may fail without loss of quorum, and by at least one.
func TestWatchersOfServers(t *testing.T) {
	for size, want := range []int{1: 0, 2: 1, 3: 1, 4: 1, 5: 2, 6: 2, 7: 3} {
		watchers := map[string]int{}
		for self := range size {
			b := newMemberTable(fmt.Sprint("s", self), retention{}, nil, nil)
			for i := range size {
				name := fmt.Sprint("s", i)
				b.byName[name] = &entry{Member: Member{Name: name, Server: true, Level: pingRequestLevel, Status: Alive}}
			}
			for _, m := range b.watchList() {
				watchers[m.Name]++
			}
		}
		for i := range size {
			if name := fmt.Sprint("s", i); watchers[name] != want {
				t.Errorf("%d look after %s of %d servers, want %d", watchers[name], name, size, want)
			}
		}
	}
}
