package gossip

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"muster/catalog/pkg/testwait"
)

// When a server suspects a dead client, all members mark it failed long before memberlist's probes would.
func TestSuspectDeadMember(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("s1", server, defaultTiming), network.agent("s2", server, defaultTiming), network.agent("c1", defaultTiming), network.agent("c2", defaultTiming))
		began := time.Now()
		stop(t, pools[3])
		pools[0].Suspect("c2", 0)
		for _, p := range pools[:3] {
			awaitStatus(t, p, "c2", Failed)
		}
		t.Logf("failed for all after %v", time.Since(began))
		back := start(t, network.agent("c2", defaultTiming))
		join(t, back, pools[0])
		for _, p := range pools[:3] {
			awaitStatus(t, p, "c2", Alive)
		}
	})
}

// A member that restarts and dies again is detected as fast, even while its first failure is still being announced.
func TestSuspectMemberThatDiesAgain(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("s1", server, defaultTiming), network.agent("s2", server, defaultTiming), network.agent("c1", defaultTiming))
		pools[0].detector.suspectsMu.Lock()
		pools[0].detector.suspectRuns["c1"] = byName(pools[0])["c1"].Run - 1
		pools[0].detector.suspectsMu.Unlock()
		began := time.Now()
		stop(t, pools[2])
		pools[0].Suspect("c1", 0)
		for _, p := range pools[:2] {
			awaitStatus(t, p, "c1", Failed)
		}
		if took := time.Since(began); took > 2*time.Second { // probes alone need more than 5 s
			t.Errorf("it was found after %v", took)
		}
	})
}

// Suspecting a live member does not fail it.
func TestSuspectLiveMember(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("s1", server, defaultTiming), network.agent("s2", server, defaultTiming), network.agent("c1", defaultTiming))
		failures := recordFailures(pools)
		pools[0].Suspect("c1", 0)
		pools[0].Suspect("c1", 0) // a duplicate
		pools[0].Suspect("s1", 0) // itself
		pools[0].Suspect("nobody", 0)
		testwait.Until(t, "the suspicion to end", func() bool {
			pools[0].detector.suspectsMu.Lock()
			defer pools[0].detector.suspectsMu.Unlock()
			return len(pools[0].detector.suspectRuns)+len(pools[0].detector.suspicions) == 0
		})
		if failed := failures(); len(failed) > 0 {
			t.Errorf("declared failed: %v", failed)
		}
	})
}

// A member that is wrongly declared dead refutes it.
func TestWrongDeathIsRefuted(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("s1", server, defaultTiming), network.agent("s2", server, defaultTiming), network.agent("c1", defaultTiming))
		before := byName(pools[0])["c1"]
		pools[0].declareDead(before)
		await(t, pools[0], "c1 to be alive again", func(all map[string]Member) bool {
			return all["c1"].Status == Alive && all["c1"].Since.After(before.Since)
		})
		awaitStatus(t, pools[1], "c1", Alive) // it may have seen the refutation first
	})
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
			t.Errorf("%s monitors %v, want %v", self, got, want)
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
				t.Errorf("%d monitor %s of %d servers, want %d", watchers[name], name, size, want)
			}
		}
	}
}

func TestRaftHeartbeatsReplacePings(t *testing.T) {
	now := time.Now()
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	const late = time.Second
	for _, tc := range []struct {
		name string
		self string
		c    RaftContact
		want []string
	}{
		{"nothing is known", "a", RaftContact{}, []string{"b"}},
		{"the leader hears from all", "a", RaftContact{IsLeader: true, Heard: map[string]time.Time{"id-b": ago(0), "id-c": ago(contactFresh / 2)}}, nil},
		{"but from one", "a", RaftContact{IsLeader: true, Heard: map[string]time.Time{"id-b": ago(0), "id-c": ago(late)}}, []string{"c"}},
		{"and from one never", "a", RaftContact{IsLeader: true, Heard: map[string]time.Time{"id-c": ago(0)}}, []string{"b"}},
		{"a follower hears from the leader", "b", RaftContact{Heard: map[string]time.Time{"id-a": ago(0)}}, nil},
		{"and no longer", "b", RaftContact{Heard: map[string]time.Time{"id-a": ago(late)}}, []string{"c"}},
		{"which it looks after", "c", RaftContact{Heard: map[string]time.Time{"id-a": ago(late)}}, []string{"a"}},
		{"the leader is of a version that looks after nobody", "b", RaftContact{Heard: map[string]time.Time{"id-old": ago(0)}}, []string{"c", "old"}},
	} {
		b := newMemberTable(tc.self, retention{}, nil, nil)
		for _, name := range []string{"a", "b", "c"} {
			b.byName[name] = &entry{Member: Member{Name: name, ID: "id-" + name, Server: true, Level: pingRequestLevel, Status: Alive}, alive: true}
		}
		if slices.Contains(tc.want, "old") {
			b.byName["0"] = &entry{Member: Member{Name: "0", ID: "id-0", Level: 1, Status: Alive}, alive: true} // the first server watches it
			b.byName["old"] = &entry{Member: Member{Name: "old", ID: "id-old", Server: true, Level: 1, Status: Alive}, alive: true}
		}
		var got []string
		for _, w := range b.pingTargets(tc.c, now) {
			got = append(got, w.Name)
			if _, heard := tc.c.Heard[w.ID]; heard && w.Level >= pingRequestLevel && w.silent != late {
				t.Errorf("%s: %s is silent for %v, want %v", tc.name, w.Name, w.silent, late)
			}
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: %s pings %v, want %v", tc.name, tc.self, got, tc.want)
		}
	}
}

// The time of a server's last heartbeat is remembered for a while after raft forgets it.
func TestRaftContactIsRemembered(t *testing.T) {
	now := time.Now()
	var raft RaftContact
	p := &detector{core: &core{cfg: Config{RaftContact: func() RaftContact { return raft }}}}
	raft.Heard = map[string]time.Time{"a": now}
	c := p.raftContact(RaftContact{}, now)
	raft.Heard = nil
	c = p.raftContact(c, now.Add(time.Second))
	if at := c.Heard["a"]; !at.Equal(now) {
		t.Errorf("a was heard at %v, want %v", at, now)
	}
	raft.Heard = map[string]time.Time{"b": now.Add(3 * time.Second)}
	c = p.raftContact(c, now.Add(3*time.Second))
	if _, known := c.Heard["a"]; known || len(c.Heard) != 1 {
		t.Errorf("heard %v, want b alone", c.Heard)
	}
}

// recordFailures records each time that a pool declares a member failed. The returned function stops it and returns the
// list.
func recordFailures(pools []*Pool) func() []string {
	var mu sync.Mutex
	var failed []string
	stop := make(chan struct{})
	var work sync.WaitGroup
	for _, p := range pools {
		work.Go(func() {
			last := map[string]Status{}
			for {
				changed := p.Changed()
				for _, m := range p.Members() {
					if m.Status == Failed && last[m.Name] != Failed {
						mu.Lock()
						failed = append(failed, fmt.Sprintf("%s by %s", m.Name, p.cfg.Name))
						mu.Unlock()
					}
					last[m.Name] = m.Status
				}
				select {
				case <-changed:
				case <-stop:
					return
				}
			}
		})
	}
	return func() []string {
		close(stop)
		work.Wait()
		return failed
	}
}

// An agent whose packets are delayed by up to 400 ms or dropped, in both directions, is not declared failed. Nor does
// it declare others failed.
func TestStarved(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		s := &starvation{maxDelay: 400 * time.Millisecond, drop: 0.25}
		if failed := starve(t, network, s, 6*time.Second); len(failed) > 0 || s.hits.Load() == 0 {
			t.Errorf("declared failed: %v, with %d packets delayed or dropped", failed, s.hits.Load())
		}
	})
}

// starve starves one of five servers for a time, and returns the failures that were declared.
func starve(t testing.TB, network *memoryNet, s *starvation, span time.Duration) []string {
	var cfgs []Config
	for i := range 5 {
		cfgs = append(cfgs, network.agent(fmt.Sprint("n", i), server, defaultTiming))
	}
	pools := form(t, cfgs...)
	failures := recordFailures(pools)
	pools[0].transport.(*port).starved.Store(s)
	time.Sleep(span)
	failed := failures()
	for _, p := range pools { // now, because a benchmark runs many rounds before its cleanup
		stop(t, p)
	}
	return failed
}

// BenchmarkStarved counts false failures: go test -bench Starved -benchtime 10x.
func BenchmarkStarved(b *testing.B) {
	for _, delay := range []time.Duration{400 * time.Millisecond, 800 * time.Millisecond} {
		b.Run(delay.String(), func(b *testing.B) {
			failures := 0
			for range b.N {
				failures += len(starve(b, newMemoryNet(0), &starvation{maxDelay: delay, drop: 0.25}, 5*time.Second))
			}
			b.ReportMetric(float64(failures)/float64(b.N), "failures/op")
		})
	}
}

// A killed agent is found failed by all others within seconds. BenchmarkDetection measures it.
func TestDetection(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		took := kill(t, network.agent, 5, 3)
		t.Logf("found failed by all after %v", took)
		if slices.Max(took) > 2*time.Second {
			t.Errorf("took %v", took)
		}
	})
}

// kill ends servers of a pool of some size without a word, one after the other, and
// returns how long it took until all others had found it failed.
func kill(t testing.TB, agent func(string, ...func(*Config)) Config, size, times int) (took []time.Duration) {
	var cfgs []Config
	for i := range size {
		cfgs = append(cfgs, agent(fmt.Sprint("n", i), server, defaultTiming))
	}
	pools := form(t, cfgs...)
	for i := range times {
		victim := i % size
		name := pools[victim].cfg.Name
		others := append(slices.Clone(pools[:victim]), pools[victim+1:]...)
		from := time.Now()
		stop(t, pools[victim])
		for _, p := range others {
			awaitStatus(t, p, name, Failed)
		}
		took = append(took, time.Since(from))
		pools[victim] = start(t, agent(name, server, defaultTiming))
		join(t, pools[victim], others[0])
		for _, p := range pools {
			await(t, p, "all to be alive", func(m map[string]Member) bool { return len(m) == size && all(m, Alive) })
		}
	}
	return took
}

// BenchmarkDetection measures kills: go test -bench Detection -benchtime 50x.
func BenchmarkDetection(b *testing.B) {
	for _, size := range []int{3, 5, 20} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			took := kill(b, agent, size, b.N)
			slices.Sort(took)
			b.ReportMetric(took[len(took)/2].Seconds(), "p50-s")
			b.ReportMetric(took[len(took)*99/100].Seconds(), "p99-s")
			b.ReportMetric(took[len(took)-1].Seconds(), "max-s")
		})
	}
}
