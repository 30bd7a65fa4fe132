package gossip

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// Tombstones from other agents inform an agent that missed the broadcast.
func TestTombstones(t *testing.T) {
	b := newMemberTable("self", retention{72 * time.Hour, 24 * time.Hour}, newAsyncLog(slog.New(slog.DiscardHandler)), nil)
	m := meta{ID: "i", Datacenter: "dc1", Run: 5}
	rec := func(run uint64, left, pruned bool, age time.Duration) tombstone {
		r := tombstone{Name: "n", Addr: at1, Meta: m, Left: left, Pruned: pruned, Age: age}
		r.Meta.Run = run
		return r
	}
	other := rec(9, true, false, 0)
	other.Meta.ID = "j"
	for _, step := range []struct {
		name      string
		do        func() bool // reports whether a live member's run is contested
		want      Status
		contested bool
	}{
		{"too old", func() bool { return len(b.merge([]tombstone{rec(5, true, false, 25*time.Hour)})) > 0 }, "", false},
		{"unknown and failed", func() bool { return len(b.merge([]tombstone{rec(5, false, false, time.Hour)})) > 0 }, Failed, false},
		{"an earlier run left", func() bool { return len(b.merge([]tombstone{rec(4, true, false, 0)})) > 0 }, Failed, false},
		{"left", func() bool { return len(b.merge([]tombstone{rec(5, true, false, time.Hour)})) > 0 }, Left, false},
		{"failed, says one who was not told", func() bool { return len(b.merge([]tombstone{rec(5, false, false, 0)})) > 0 }, Left, false},
		{"a later run is heard", func() bool { _, c := b.markAlive("n", at1, meta{ID: "i", Datacenter: "dc1", Run: 6}); return c }, Alive, false},
		{"the earlier run left", func() bool { return len(b.merge([]tombstone{rec(5, true, false, 0)})) > 0 }, Alive, false},
		{"another agent of that name left", func() bool { return len(b.merge([]tombstone{other})) > 0 }, Alive, false},
		{"failed, but we hear it", func() bool { return len(b.merge([]tombstone{rec(6, false, false, 0)})) > 0 }, Alive, false},
		{"left, but we hear it", func() bool { return len(b.merge([]tombstone{rec(6, true, false, 0)})) > 0 }, Leaving, true},
		{"it objects", func() bool { _, c := b.markAlive("n", at1, meta{ID: "i", Datacenter: "dc1", Run: 7}); return c }, Alive, false},
		{"it dies", func() bool { b.markDead("n"); return false }, Failed, false},
		{"it left", func() bool { b.applyDeparture(departure{Name: "n", ID: "i", Run: 7, Prune: false}); return false }, Left, false},
		{"heard again with the run that is over", func() bool { _, c := b.markAlive("n", at1, meta{ID: "i", Datacenter: "dc1", Run: 7}); return c }, Leaving, true},
		{"gone", func() bool { b.markDead("n"); return false }, Left, false},
		{"pruned", func() bool { return len(b.merge([]tombstone{rec(7, true, true, 0)})) > 0 }, "", false},
	} {
		contested := step.do()
		var got Status
		for _, m := range b.list(false) {
			got = m.Status
		}
		if got != step.want || contested != step.contested {
			t.Fatalf("%s: %q, %t, want %q, %t", step.name, got, contested, step.want, step.contested)
		}
	}
	if r := b.tombstones(); len(r) != 1 || !r[0].Pruned || !r[0].Left {
		t.Errorf("the pruned one is not passed on: %+v", r)
	}
}

// Another agent may take the old name of a renamed agent. The renamed agent is still found by its ID.
func TestFindByIDAfterRename(t *testing.T) {
	b := newMemberTable("self", retention{72 * time.Hour, 24 * time.Hour}, newAsyncLog(slog.New(slog.DiscardHandler)), nil)
	b.markAlive("old", at1, meta{ID: "i", Datacenter: "dc1", Run: 1})
	b.markDead("old")
	b.markAlive("new", at1, meta{ID: "i", Datacenter: "dc1", Run: 2})
	b.markAlive("old", at2, meta{ID: "j", Datacenter: "dc1", Run: 1})
	for id, name := range map[string]string{"i": "new", "j": "old"} {
		if m, ok := b.findByID(id); !ok || m.Name != name {
			t.Errorf("%s belongs to %+v, %t, want %s", id, m, ok, name)
		}
	}
}

func TestReconnectDelay(t *testing.T) {
	for name, tc := range map[string]struct {
		tries, alive, failed int
		server               bool
		longest              time.Duration
	}{
		"at first":                     {0, 5, 1, false, time.Second},
		"later":                        {3, 5, 1, false, 8 * time.Second},
		"after many tries":             {1 << 20, 5, 1, false, maxReconnectDelay},
		"in a large pool":              {0, 160, 1, false, 10 * time.Second},
		"one of many failed clients":   {0, 5, 160, false, 10 * time.Second},
		"a server among those clients": {0, 5, 160, true, time.Second},
	} {
		e := entry{Member: Member{Server: tc.server}, tries: tc.tries}
		if got := e.reconnectDelay(tc.alive, tc.failed); got < tc.longest/2 || got > tc.longest {
			t.Errorf("%s: %v, want %v to %v", name, got, tc.longest/2, tc.longest)
		}
	}
}

// Failed members are retried with backoff, and restarted ones are contacted once. Members that left are not retried,
// except servers when a client has no other.
func TestNextContact(t *testing.T) {
	for _, tc := range []struct {
		name          string
		client, alive bool // this agent is a client; another server is alive
		left          bool // the server that left is tried
	}{
		{"client without a server", true, false, true},
		{"client with a server", true, true, false},
		{"server", false, false, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			b := newMemberTable("self", retention{72 * time.Hour, 24 * time.Hour}, newAsyncLog(slog.New(slog.DiscardHandler)), nil)
			b.markAlive("self", at1, meta{ID: "self", Datacenter: "dc1", Run: 1, Server: !tc.client})
			m := meta{Datacenter: "dc1", Run: 1}
			for _, name := range []string{"failed", "also", "alive", "left", "left server", "pruned server"} {
				m.ID, m.Server = name, strings.Contains(name, "server") || name == "alive" && tc.alive
				b.markAlive(name, at1, m)
				if name != "alive" {
					b.markDead(name)
				}
				if strings.Contains(name, "left") || strings.Contains(name, "pruned") {
					b.applyDeparture(departure{Name: name, ID: name, Run: 1, Prune: strings.Contains(name, "pruned")})
				}
			}
			b.markAlive("again", at2, meta{ID: "again", Datacenter: "dc1", Run: 1})
			b.markAlive("again", at2, meta{ID: "again", Datacenter: "dc1", Run: 2})
			now, tried := time.Now(), map[string]int{}
			for range 600 { // ten minutes
				if m, ok := b.nextContact(now, func() float64 { return 0.5 }); ok {
					tried[m.Name]++
				}
				now = now.Add(time.Second)
			}
			kinds := 3
			if tc.left {
				kinds++
			}
			if len(tried) != kinds || tried["again"] != 1 || tried["failed"] < 15 || tried["failed"] > 40 || tried["also"] < 15 || tc.left != (tried["left server"] >= 15) {
				t.Errorf("tried in ten minutes: %v", tried)
			}
		})
	}
}

// sample picks each live peer equally often, and none twice in one call.
func TestSample(t *testing.T) {
	b := newMemberTable("me", retention{}, nil, nil)
	b.byName["me"] = &entry{Member: Member{Name: "me"}, alive: true}
	b.byName["dead"] = &entry{Member: Member{Name: "dead"}}
	b.byName["remembered"] = &entry{Member: Member{Name: "remembered", Remembered: true}, alive: true}
	for i := range 10 {
		name := fmt.Sprint("n", i)
		b.byName[name] = &entry{Member: Member{Name: name}, alive: true}
	}
	for _, e := range b.byName {
		b.markChanged(e)
	}
	const draws = 10_000
	times := map[string]int{}
	for range draws {
		chosen, of := b.sample(3, nil), b.countPeers()
		if of != 10 || len(chosen) != 3 || chosen[0].Name == chosen[1].Name || chosen[1].Name == chosen[2].Name || chosen[0].Name == chosen[2].Name {
			t.Fatalf("chosen of %d: %v", of, chosen)
		}
		for _, m := range chosen {
			times[m.Name]++
		}
	}
	for name, n := range times {
		if n < draws*3/10*8/10 || n > draws*3/10*12/10 {
			t.Errorf("%s was chosen %d times of %d", name, n, draws)
		}
	}
	if len(times) != 10 {
		t.Errorf("chosen were %v", times)
	}
	if all := b.sample(20, nil); len(all) != 10 {
		t.Errorf("%d chosen, want all", len(all))
	}
}
