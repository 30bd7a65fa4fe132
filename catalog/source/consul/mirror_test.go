package consul

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
)

// rig is a muster cluster that syncs with a fake Consul.
type rig struct {
	t      *testing.T
	mu     sync.Mutex // guards muster's rows
	muster *table
	consul *fakeConsul
	stop   func()
	status status
}

// status is a Tracker for tests.
type status struct {
	mu  sync.Mutex
	err error

	services atomic.Int64
}

func (s *status) SetServices(n int) { s.services.Store(int64(n)) }

func (s *status) MarkCurrent(int) bool { return s.set(nil) }

func (s *status) MarkStale(cause error) bool { return s.set(cause) }

func (s *status) set(err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
	return false
}

func (s *status) problem() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprint(s.err)
}

func (r *rig) Apply(_ context.Context, c command.Command) (command.Result, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.muster.apply(c), nil
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, muster: newTable(t), consul: newFakeConsul(t)}
	r.consul.do(func(b *table) { b.set("consul1 10.1.0.1 consul:8300") })
	r.lead()
	t.Cleanup(func() { r.stop() })
	return r
}

var rigPrefixes = []KeyPrefix{{"app/", OwnerConsul}, {"new/", OwnerMuster}}

// lead starts a new leader, which shares no state with the previous one.
func (r *rig) lead() {
	api := r.consul.client(r.t)
	m := New(Config{
		Consul: api, Datacenter: "dc1", Raft: r, Snapshot: r.muster.state.Snapshot, Keep: time.Hour,
		Keys: rigPrefixes, Servers: ourServers,
		Status: &r.status, Logger: slog.New(slog.NewTextHandler(io.Discard, nil)), settle: time.Second,
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); m.Run(ctx) }()
	r.stop = sync.OnceFunc(func() { cancel(); <-done; api.Close() })
}

// differences returns an error unless both sides have the same services and keys.
func (r *rig) differences() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.consul.mu.Lock()
	defer r.consul.mu.Unlock()
	theirs, ours := services(r.consul.rows, r.muster), services(r.muster, r.consul.rows)
	theirKeys, ourKeys := keysOf(r.consul.rows), keysOf(r.muster)
	if theirs == ours && theirKeys == ourKeys {
		return nil
	}
	differ := slices.Concat(Compare("", lines(theirs), lines(ours)), Compare("key ", lines(theirKeys), lines(ourKeys)))
	return fmt.Errorf("status %s\ndifferent: %v\nmuster: %v\nconsul: %v", r.status.problem(), differ, r.muster, r.consul.rows)
}

// services lists each endpoint of a side with its health. It omits the health of endpoints that both sides registered,
// because each side then uses its own checks.
func services(b, other *table) string {
	var out []string
	d := ToMuster("")
	own, theirs := d.ownEndpoints(HostsOf(b.state.Snapshot())), d.ownEndpoints(HostsOf(other.state.Snapshot()))
	snap := b.state.Snapshot()
	for _, h := range HostsOf(snap) {
		for _, i := range h.Instances {
			if catalog.EqualFold(i.Name, catalog.ServersService) {
				continue
			}
			e, health := h.endpoint(i), string(catalog.Worst(snap.EntryOf(i).Checks))
			_, here := own[e]
			if _, there := theirs[e]; here && there {
				health = "registered by both"
			}
			out = append(out, fmt.Sprintf("%s %s:%d %s", e.service, e.address, e.port, health))
		}
	}
	slices.Sort(out)
	return strings.Join(slices.Compact(out), "\n")
}

func lines(text string) map[string]string {
	out := map[string]string{}
	for line := range strings.Lines(text) {
		out[strings.TrimSpace(line)] = "there"
	}
	return out
}

func keysOf(b *table) string {
	pairs, _ := b.state.Snapshot().Pairs("")
	var out []string
	for _, p := range pairs {
		if !IsRecord(p.Key) {
			out = append(out, p.Key+"="+string(p.Value))
		}
	}
	return strings.Join(out, "\n")
}

// duration returns the minimum time to make random changes: MUSTER_MIRROR, or zero.
func duration(t *testing.T) time.Duration {
	text := os.Getenv("MUSTER_MIRROR")
	if text == "" {
		return 0
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// TestRandomChanges changes services and keys on both sides at random. Meanwhile Consul is slow, fails, loses its
// catalog and resets its index, and muster's leader changes. Both sides must converge.
func TestRandomChanges(t *testing.T) {
	if testing.Short() {
		t.Skip("takes several seconds")
	}
	t.Parallel()
	r := newRig(t)
	rng := rand.New(rand.NewPCG(1, 2))
	changes, faults := 0, 0
	for end := time.Now().Add(duration(t)); changes < 1000 || time.Now().Before(end); changes++ {
		host, service, port := rng.IntN(8), rng.IntN(6), 8000+rng.IntN(2)
		line := fmt.Sprintf("h%d 10.0.0.%d s%d:%d", host, host, service, port)
		if rng.IntN(4) == 0 {
			line += "!"
		}
		gone, key := fmt.Sprintf("h%d s%d", host, service), []byte(fmt.Sprintf("k%d", rng.IntN(20)))
		act := func(b *table, prefix string) {
			switch rng.IntN(6) {
			case 0, 1, 2:
				b.set(line)
			case 3:
				b.drop(gone)
			case 4:
				b.apply(&command.SetKey{Key: append([]byte(prefix), key...), Value: []byte(line)})
			case 5:
				b.apply(&command.DeleteKey{Key: append([]byte(prefix), key...)})
			}
		}
		if rng.IntN(2) == 0 {
			r.mu.Lock()
			act(r.muster, "new/")
			r.mu.Unlock()
		} else {
			r.consul.do(func(b *table) { act(b, "app/") })
		}
		if rng.IntN(50) == 0 {
			faults++
			switch rng.IntN(5) {
			case 0:
				r.consul.mu.Lock()
				r.consul.faults = []int{500, 0, 500, 429}
				r.consul.mu.Unlock()
			case 1:
				r.stop()
				r.lead()
			case 2:
				r.consul.do(func(*table) { r.consul.lost = true })
			case 3:
				r.consul.do(func(*table) { r.consul.lost = false })
			case 4:
				r.consul.resetIndex()
			}
		}
		time.Sleep(time.Duration(rng.IntN(4)) * time.Millisecond)
	}
	r.consul.do(func(*table) { r.consul.lost = false })
	testwait.NoError(t, "both sides to converge", func() error {
		r.mu.Lock()
		for _, p := range rigPrefixes {
			confirm(r.muster, p) // keys wait for this after a restore
		}
		r.mu.Unlock()
		return r.differences()
	})
	if have := services(r.muster, r.consul.rows); faults == 0 || !strings.Contains(have, "critical") {
		t.Errorf("%d faults, services %q: the test shows nothing", faults, have)
	}
	if peak := r.consul.peakConns.Load(); peak > MaxConns {
		t.Errorf("%d connections at once", peak)
	}
	t.Logf("%d changes, %d faults, at most %d connections", changes, faults, r.consul.peakConns.Load())
}

// Each kind of change reaches the view, and costs far less than the whole catalog.
func TestFollowReadsOnlyWhatChanged(t *testing.T) {
	t.Parallel()
	consul := newFakeConsul(t)
	consul.do(func(b *table) {
		for n := range 100 {
			b.set(fmt.Sprintf("h%d 10.0.0.%[1]d a:1 b:2 c:3 d%d:4", n, n%10))
		}
	})
	side := newConsulSide(consul.client(t), "", ourServers)
	first, err := readWhole(t.Context(), side.api)
	if err != nil {
		t.Fatal(err)
	}
	size := consul.sent[nodesRoute]
	first.took = time.Hour // so that no whole read is due
	f := follower{consulSide: side, hosts: map[string]hostAt{}, latest: map[string]listing{}}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- f.run(ctx, first) }()
	defer func() { stop(); <-ended }()
	for _, change := range []func(*table){
		func(b *table) { b.set("h1 10.0.0.1 a:1!") },
		func(b *table) { b.set("h1 10.0.0.1 a:1") },
		func(b *table) { b.apply(&command.SetStatus{Node: "h2", CheckID: "check:b", Status: catalog.Warning}) },
		func(b *table) { b.set("h3 10.0.0.3 c:33") },
		func(b *table) { b.set("h4 10.0.0.4 new:5") },
		func(b *table) { b.drop("h4 new") },
		func(b *table) { b.drop("h5 a") },
		func(b *table) { b.set("h6 10.0.6.6") },
		func(b *table) { b.set("h100 10.0.0.100 a:1") },
		func(b *table) { b.drop("h7") },
	} {
		var want []Host
		consul.do(func(b *table) { change(b); want = HostsOf(b.state.Snapshot()) })
		testwait.NoError(t, "the view to follow", func() error {
			got, _ := side.current()
			if differ := CompareServices(want, got.hosts); len(differ) > 0 || len(got.hosts) != len(want) {
				return fmt.Errorf("%d of %d nodes, different: %v", len(got.hosts), len(want), differ)
			}
			return nil
		})
	}
	consul.do(func(*table) {
		if again := consul.sent[nodesRoute] - size; again > 0 {
			t.Errorf("read %d bytes of the whole catalog again", again)
		}
	})
}

// Reads name the configured datacenter. They leave out the nodes of peers, and fail if ACLs have filtered them.
func TestWhatIsRead(t *testing.T) {
	t.Parallel()
	for _, filtered := range []bool{false, true} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("index") {
				<-r.Context().Done()
			}
			w.Header().Set("X-Consul-Index", "5")
			w.Header().Set("X-Consul-Results-Filtered-By-Acls", fmt.Sprint(filtered))
			if r.URL.Path == "/v1/status/leader" {
				fmt.Fprintf(w, "%q", realConsul.leader)
			}
			if r.URL.Path == nodesRoute {
				fmt.Fprintf(w, `[{"Node": "in-%s", "Address": "10.1.0.1"}, {"Node": "far", "Address": "10.9.0.1", "PeerName": "other"}]`, r.URL.Query().Get("dc"))
			}
		}))
		t.Cleanup(server.Close)
		api, err := client.New(client.Config{Addr: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		r := &rig{muster: newTable(t)}
		m := New(Config{
			Consul: api, ConsulDatacenter: "dc2", Raft: r, Snapshot: r.muster.state.Snapshot, Servers: ourServers,
			Status: &r.status, Logger: slog.New(slog.DiscardHandler),
		})
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); m.Run(ctx) }()
		testwait.NoError(t, "the first read", func() error {
			if filtered && strings.Contains(r.status.problem(), "may not read") || !filtered && r.muster.String() == "~in-dc2 10.1.0.1" {
				return nil
			}
			return fmt.Errorf("filtered %t: muster has %q, status %s", filtered, r.muster, r.status.problem())
		})
		stop()
		<-done
	}
}

// A refused write stays in the status while its repeat backs off.
func TestRefusedWritesAreNotCurrent(t *testing.T) {
	muster, consul := newTable(t), newFakeConsul(t)
	muster.set("m1 10.0.0.1 api:80")
	var status error
	w := serviceCopier{
		to: newConsulSide(consul.client(t), "", ourServers), direction: func() Direction { return ToConsul(muster.state.Snapshot()) },
		report: func(_ int, err error) { status = err },
	}
	now := time.Now()
	for _, step := range []struct {
		after           time.Duration
		refuse, problem bool
	}{{0, true, true}, {time.Millisecond, true, true}, {time.Millisecond, false, true}, {time.Minute, false, false}} {
		consul.do(func(*table) { consul.refuse = step.refuse })
		now = now.Add(step.after)
		pause, _ := w.round(t.Context(), view{hosts: HostsOf(muster.state.Snapshot()), known: true}, view{known: true}, now)
		if (status != nil) != step.problem || pause > 2*firstRepeat {
			t.Errorf("%+v: status %v, next round in %v", step, status, pause)
		}
	}
}

// The first failure of any task is reported, even before the first catalog read.
func TestFirstFailureIsReported(t *testing.T) {
	var s status
	m := New(Config{Status: &s, Consul: &client.Client{}, Logger: slog.New(slog.DiscardHandler)})
	m.problems = map[string]error{partRead: errNoAnswer}
	m.setStatus("keys app/", errors.New("no token"))
	if s.problem() != "no token" {
		t.Errorf("status %s", s.problem())
	}
}
