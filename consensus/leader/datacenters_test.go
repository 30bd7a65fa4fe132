package leader

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// fakeWAN is the WAN pool as a leader in dc1 sees it.
type fakeWAN struct {
	mu        sync.Mutex
	changed   chan struct{}
	members   map[string]gossip.Member
	distances map[string]time.Duration
	greetings map[string]Greeting // by address; a missing server is silent
	held      catalog.Lineage
	delay     time.Duration // of each greeting
}

// set sets members from descriptions like "s1.us alive". Without a status the member is forgotten.
func (w *fakeWAN) set(members ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, text := range members {
		name, status, known := strings.Cut(text, " ")
		if !known {
			delete(w.members, name)
			continue
		}
		_, dc, _ := strings.Cut(name, ".")
		w.members[name] = gossip.Member{
			Name: name, Datacenter: dc, Server: true, Status: gossip.Status(status), RPC: netip.MustParseAddrPort(addressFor(name)),
		}
	}
	close(w.changed)
	w.changed = make(chan struct{})
}

// addressFor returns the address of a member named sN.DC.
func addressFor(name string) string {
	return fmt.Sprintf("10.0.%d.%c:8300", len(name), name[1])
}

func (w *fakeWAN) setGreeting(name string, lineage byte, leader string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if lineage == 0 {
		delete(w.greetings, addressFor(name))
		return
	}
	w.greetings[addressFor(name)] = Greeting{Lineage: catalog.Lineage{lineage}, Leader: leader}
}

// raiseIndex gives a server the index that it would have after a recovery.
func (w *fakeWAN) raiseIndex(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if g, answers := w.greetings[addressFor(name)]; answers {
		g.Index = 1_000_002_000_000
		w.greetings[addressFor(name)] = g
	}
}

func (w *fakeWAN) setRTT(dc string, rtt time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.distances[dc] = rtt
}

func (w *fakeWAN) slowDown(delay time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.delay = delay
}

func (w *fakeWAN) Members() ([]gossip.Member, <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.SortedFunc(maps.Values(w.members), func(a, b gossip.Member) int { return strings.Compare(a.Name, b.Name) }), w.changed
}

func (w *fakeWAN) Distances() map[string]time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.distances)
}

func (w *fakeWAN) Held(string) catalog.Lineage {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.held
}

func (w *fakeWAN) Greet(_ context.Context, _, addr string) (Greeting, error) {
	w.mu.Lock()
	g, answers := w.greetings[addr]
	delay := w.delay
	w.mu.Unlock()

	time.Sleep(delay)
	if !answers {
		return g, errors.New("no answer")
	}
	return g, nil
}

// startDatacenterSync runs a datacenterSync on a fakeWAN. Call it in a synctest bubble.
func startDatacenterSync(t *testing.T, state *state.State, log *bytes.Buffer) (w *fakeWAN, list func() string, end func()) {
	w = &fakeWAN{changed: make(chan struct{}), members: map[string]gossip.Member{}, distances: map[string]time.Duration{}, greetings: map[string]Greeting{}}
	n := &datacenterSync{WAN: w, home: "DC1", applier: &fakeLog{state: state}, snapshot: state.Snapshot, log: slog.New(slog.NewTextHandler(log, nil))}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { n.run(ctx); close(done) }()
	return w, func() string {
		time.Sleep(2 * datacenterMinInterval)
		synctest.Wait()
		d, _ := state.Snapshot().Datacenters()
		if d == nil {
			return "none"
		}
		var out []string
		for _, k := range d.Known {
			text := fmt.Sprintf("%s %v", k.Name, k.Servers)
			if k.Lineage != (catalog.Lineage{}) {
				text += fmt.Sprintf(" %d", k.Lineage[0])
			}
			for _, o := range k.Others {
				text += fmt.Sprintf(" not %s %d %s", o.Name, o.Lineage[0], o.Leader)
			}
			out = append(out, text)
		}
		return strings.Join(out, ", ")
	}, func() { cancel(); <-done }
}

func level(t *testing.T, s *state.State, level int) {
	t.Helper()
	if _, err := s.Apply(s.Applied()+1, &command.SetLevel{Level: level}); err != nil {
		t.Fatal(err)
	}
}

// A datacenter is removed only when its last server leaves, whatever gossip forgets.
func TestDatacentersComeAndGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state, log := state.New(), &bytes.Buffer{}
		level(t, state, catalog.Level)
		if _, err := state.Apply(state.Applied()+1, &command.SetDatacenters{Known: []catalog.Datacenter{{Name: "dc1", Servers: []string{"s1.dc1"}}}}); err != nil {
			t.Fatal(err) // as in a snapshot from "us"
		}
		w, list, end := startDatacenterSync(t, state, log)
		w.set("s1.dc1 alive", "s1.us alive", "s2.us alive")
		for _, step := range []struct {
			members string
			want    string
		}{
			{"", "us [s1.us s2.us]"},
			{"s1.ap failed", "ap [s1.ap], us [s1.us s2.us]"},
			{"s1.ap", "ap [s1.ap], us [s1.us s2.us]"}, // forgotten, but it has not left
			{"s1.ap left", "us [s1.us s2.us]"},
			{"s1.us left", "us [s2.us]"},
			{"s2.us failed", "us [s2.us]"},
			{"s2.us", "us [s2.us]"},
			{"s1.us", "us [s2.us]"},
			{"s3.us alive", "us [s3.us]"}, // gossip is authoritative again
			{"s3.us leaving", "us [s3.us]"},
			{"s3.us left", ""},
			{"s3.us alive", "us [s3.us]"},
		} {
			if step.members != "" {
				w.set(step.members)
			}
			if got := list(); got != step.want {
				t.Fatalf("%s: %s, want %s", step.members, got, step.want)
			}
		}
		before := state.Applied()
		time.Sleep(10 * time.Minute)
		if state.Applied() != before {
			t.Errorf("%d writes though nothing changed", state.Applied()-before)
		}
		end()
		if got := log.String(); strings.Count(got, "datacenter removed") != 2 {
			t.Error(got)
		}
	})
}

// Datacenters are sorted by distance, ignoring small changes.
func TestDatacentersAreInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := state.New()
		level(t, state, 2)
		w, list, end := startDatacenterSync(t, state, &bytes.Buffer{})
		w.set("s1.eu alive", "s1.us alive", "s1.ap alive")
		for _, step := range []struct {
			eu, us, ap int // in ms; 0 means unknown
			want       string
		}{
			{0, 0, 0, "ap eu us"},
			{0, 80, 0, "us ap eu"},
			{20, 80, 90, "eu us ap"},
			{20, 95, 75, "eu us ap"}, // within a quarter
			{20, 95, 60, "eu ap us"},
			{20, 62, 70, "eu ap us"},
			{20, 40, 70, "eu us ap"},
			{0, 0, 0, "eu us ap"}, // unreachable
		} {
			for dc, ms := range map[string]int{"eu": step.eu, "us": step.us, "ap": step.ap} {
				w.setRTT(dc, time.Duration(ms)*time.Millisecond)
			}
			time.Sleep(datacenterInterval)
			list()
			d, _ := state.Snapshot().Datacenters()
			var names []string
			for _, k := range d.Known {
				names = append(names, k.Name)
			}
			if got := strings.Join(names, " "); got != step.want {
				t.Errorf("%+v: %s", step, got)
			}
		}
		end()
	})
}

// Of two clusters with one name, the first stays until its lineage ends, and the second is reported.
func TestTwoClustersOfOneName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state, log := state.New(), &bytes.Buffer{}
		level(t, state, 2)
		w, list, end := startDatacenterSync(t, state, log)
		w.set("s1.us alive", "s2.us alive")
		w.setGreeting("s1.us", 1, "a")
		w.setGreeting("s2.us", 1, "a")
		const reported = "two clusters use the name of one datacenter"
		for _, step := range []struct {
			name    string
			do      func()
			want    string
			reports int // total number of reports
		}{
			{"one cluster", func() {}, "us [s1.us s2.us] 1", 0},
			{"a restore", func() { w.setGreeting("s1.us", 2, "a"); w.setGreeting("s2.us", 2, "a") }, "us [s1.us s2.us] 2", 0},
			{"a second one", func() { w.set("s9.us alive"); w.setGreeting("s9.us", 9, "b") }, "us [s1.us s2.us s9.us] 2 not s9.us 9 b", 1},
			{"the first is out of reach", func() { w.setGreeting("s1.us", 0, ""); w.setGreeting("s2.us", 0, "") }, "us [s1.us s2.us s9.us] 2 not s9.us 9 b", 1},
			{"it returns", func() { w.setGreeting("s1.us", 2, "a"); w.setGreeting("s2.us", 2, "a") }, "us [s1.us s2.us s9.us] 2 not s9.us 9 b", 1},
			{"the second has no leader", func() { w.setGreeting("s9.us", 9, "") }, "us [s1.us s2.us s9.us] 2 not s9.us 9 ", 1},
			{"nor has the first", func() { w.setGreeting("s1.us", 2, ""); w.setGreeting("s2.us", 2, "") }, "us [s1.us s2.us s9.us] 2 not s9.us 9 ", 1},
			{"the second elects one", func() { w.setGreeting("s9.us", 9, "b") }, "us [s1.us s2.us s9.us] 2 not s9.us 9 b", 1},
			{"the second is silent", func() { w.setGreeting("s9.us", 0, "") }, "us [s1.us s2.us s9.us] 2 not s9.us 9 b", 1},
			{"the first has left", func() { w.setGreeting("s9.us", 9, "b"); w.set("s1.us left", "s2.us left") }, "us [s9.us] 9", 1},
			{"recovered, with one left over", func() {
				w.set("s8.us alive")
				w.setGreeting("s9.us", 10, "b")
				w.setGreeting("s8.us", 9, "")
			}, "us [s8.us s9.us] 10 not s8.us 9 ", 1},
		} {
			step.do()
			time.Sleep(2*datacenterInterval + lineageDebounce)
			if got := list(); got != step.want {
				t.Fatalf("%s: %s, want %s", step.name, got, step.want)
			}
		}
		end()
		if got := log.String(); strings.Count(got, reported) != 1 || strings.Count(got, "earlier history") != 1 {
			t.Error(got)
		}
	})
}

// If two clusters exist from the start, the one that agents already follow wins.
func TestTwoClustersFromTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := state.New()
		level(t, state, 2)
		w, list, end := startDatacenterSync(t, state, &bytes.Buffer{})
		w.mu.Lock()
		w.held = catalog.Lineage{9}
		w.mu.Unlock()
		w.setGreeting("s1.us", 1, "a")
		w.setGreeting("s2.us", 1, "a")
		w.setGreeting("s9.us", 9, "b")
		w.set("s1.us alive", "s2.us alive", "s9.us alive")
		time.Sleep(2*datacenterInterval + lineageDebounce)
		if got, want := list(), "us [s1.us s2.us s9.us] 9 not s1.us 1 a not s2.us 1 a"; got != want {
			t.Errorf("%s, want %s", got, want)
		}
		end()
	})
}

// A datacenter gets a new lineage while one of its three servers is dead. Whatever the polls see on the way, the new
// lineage is accepted in the end, and no server is reported.
func TestNewLineageIsNoSecondCluster(t *testing.T) {
	type answer struct {
		lineage byte // 0: the server is silent
		leader  string
	}
	for _, c := range []struct {
		name   string
		s1, s2 answer
		lasts  time.Duration
	}{
		{"a recovery waits for the second survivor", answer{2, ""}, answer{}, time.Minute},
		{"a recovery waits for an election", answer{2, ""}, answer{2, ""}, time.Minute},
		{"one poll sees half of a restore", answer{2, "a"}, answer{1, "a"}, 3 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				state, log := state.New(), &bytes.Buffer{}
				level(t, state, 2)
				w, list, end := startDatacenterSync(t, state, log)
				w.setGreeting("s1.us", 1, "a")
				w.setGreeting("s2.us", 1, "a")
				w.set("s1.us alive", "s2.us alive", "s3.us alive")
				time.Sleep(time.Minute + 5*time.Second)

				w.setGreeting("s1.us", c.s1.lineage, c.s1.leader)
				w.setGreeting("s2.us", c.s2.lineage, c.s2.leader)
				w.raiseIndex("s1.us")
				w.raiseIndex("s2.us")
				w.set("s3.us failed") // starts a poll
				time.Sleep(c.lasts)

				w.setGreeting("s1.us", 2, "a")
				w.setGreeting("s2.us", 2, "a")
				w.slowDown(time.Second)
				time.Sleep(time.Minute)
				if got, want := list(), "us [s1.us s2.us s3.us] 2"; got != want {
					t.Errorf("%s, want %s", got, want)
				}

				end()
				if strings.Contains(log.String(), "level=ERROR") {
					t.Error(log)
				}
			})
		})
	}
}

// A server with another lineage appears, and has no leader yet. It is not a survivor of the datacenter, so its lineage is
// refused even if it elects a leader while the datacenter is out of reach.
func TestStrangerIsNoSurvivor(t *testing.T) {
	silence := func(w *fakeWAN) { w.setGreeting("s1.us", 0, "") }
	stranger := func(w *fakeWAN) { w.setGreeting("s9.us", 9, "") }
	recovered := func(w *fakeWAN) { stranger(w); w.raiseIndex("s9.us") }
	rejected := func(w *fakeWAN) { w.setGreeting("s9.us", 8, "b") }
	elected := func(w *fakeWAN) { w.setGreeting("s9.us", 9, "b") }

	for name, steps := range map[string][]func(*fakeWAN){
		"its index shows no recovery":       {silence, stranger, elected},
		"the datacenter still has a leader": {recovered, silence, elected},
		"it was rejected before":            {rejected, silence, recovered, elected},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				state := state.New()
				level(t, state, 2)
				w, list, end := startDatacenterSync(t, state, &bytes.Buffer{})
				w.setGreeting("s1.us", 1, "a")
				w.set("s1.us alive", "s9.us alive")
				time.Sleep(time.Minute + 5*time.Second)

				for _, step := range steps {
					step(w)
					time.Sleep(time.Minute)
				}
				if got, want := list(), "us [s1.us s9.us] 1 not s9.us 9 b"; got != want {
					t.Errorf("%s, want %s", got, want)
				}
				end()
			})
		})
	}
}

// A second cluster that once was recovered gets another server while the datacenter is out of reach.
func TestRejectedLineageGetsAServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := state.New()
		level(t, state, 2)
		w, list, end := startDatacenterSync(t, state, &bytes.Buffer{})
		w.setGreeting("s1.us", 1, "a")
		w.set("s1.us alive", "s8.us alive", "s9.us alive")
		time.Sleep(time.Minute + 5*time.Second)

		w.setGreeting("s9.us", 9, "b")
		w.raiseIndex("s9.us")
		time.Sleep(time.Minute)

		w.setGreeting("s1.us", 0, "")
		w.setGreeting("s8.us", 9, "b")
		w.raiseIndex("s8.us")
		time.Sleep(time.Minute)
		if got, want := list(), "us [s1.us s8.us s9.us] 1 not s8.us 9 b not s9.us 9 b"; got != want {
			t.Errorf("%s, want %s", got, want)
		}
		end()
	})
}
