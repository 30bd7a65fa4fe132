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
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/command"
	"muster/catalog/pkg/testwait"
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

// status is a Source for tests.
type status struct {
	mu  sync.Mutex
	err error
}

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

// lead starts a new leader, which shares no state with the previous one.
func (r *rig) lead() {
	api, err := client.New(client.Config{Addr: r.consul.URL, MaxConns: MaxConns, Timeout: 10 * time.Second})
	if err != nil {
		r.t.Fatal(err)
	}
	m := New(Config{
		Consul: api, Datacenter: "dc1", Raft: r, Snapshot: r.muster.state.Snapshot, Keep: time.Hour,
		Keys:   []KeyPrefix{{"app/", OwnerConsul}, {"new/", OwnerMuster}},
		Source: &r.status, Logger: slog.New(slog.NewTextHandler(io.Discard, nil)), settle: time.Second,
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
	own, theirs := ownEndpoints(HostsOf(b.state.Snapshot())), ownEndpoints(HostsOf(other.state.Snapshot()))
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
		out = append(out, p.Key+"="+string(p.Value))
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
	testwait.NoError(t, "both sides to converge", r.differences)
	if have := services(r.muster, r.consul.rows); faults == 0 || !strings.Contains(have, "critical") {
		t.Errorf("%d faults, services %q: the test shows nothing", faults, have)
	}
	if peak := r.consul.peakConns.Load(); peak > MaxConns {
		t.Errorf("%d connections at once", peak)
	}
	t.Logf("%d changes, %d faults, at most %d connections", changes, faults, r.consul.peakConns.Load())
}

// After a failure the next request does not block. A response filtered by ACLs counts as a failure.
func TestFollowAsksAtOnceAfterFailure(t *testing.T) {
	t.Parallel()
	asked, n := make(chan string, 10), 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n++
		asked <- r.URL.Query().Get("index")
		w.Header().Set("X-Consul-Index", "5")
		switch n {
		case 2:
			w.WriteHeader(http.StatusInternalServerError)
		case 3:
			w.Header().Set("X-Consul-Results-Filtered-By-Acls", "true")
		case 5:
			<-r.Context().Done()
		}
		io.WriteString(w, `[{"Node": "consul1", "Address": "10.1.0.1"}]`)
	}))
	defer server.Close()
	api, err := client.New(client.Config{Addr: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	ctx, stop := context.WithCancel(t.Context())
	done, reports := make(chan struct{}), make(chan error, 10)
	go func() { defer close(done); newConsulSide(api, "").follow(ctx, func(err error) { reports <- err }) }()
	for i, want := range []string{"", "5", "", "", "5"} {
		if got := testwait.Receive(t, "a request", asked); got != want {
			t.Errorf("request %d asks past index %q, want %q", i+1, got, want)
		}
	}
	stop()
	<-done
	for i, fails := range []bool{false, true, true, false} {
		if err := <-reports; (err != nil) != fails {
			t.Errorf("answer %d: %v", i+1, err)
		}
	}
}

// The first failure of any task is reported, even before the first catalog read.
func TestFirstFailureIsReported(t *testing.T) {
	var s status
	m := New(Config{Source: &s, Consul: &client.Client{}, Logger: slog.New(slog.DiscardHandler)})
	m.problems = map[string]error{"": errNoAnswer}
	m.setStatus("keys app/", errors.New("no token"))
	if s.problem() != "no token" {
		t.Errorf("status %s", s.problem())
	}
}
