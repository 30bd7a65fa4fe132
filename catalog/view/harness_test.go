package view

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

func TestMain(m *testing.M) {
	if addr := os.Getenv(followAddress); addr != "" {
		if err := reportMemory(addr); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	goleak.VerifyTestMain(m)
}

// server is a source for Views. Its fields may be changed under mu at any time.
type server struct {
	name string

	mu     sync.Mutex
	state  *state.State
	age    time.Duration
	ready  bool
	down   bool // refuses connections
	level  int  // its followers' level
	frozen bool // accepts connections but stays silent
	feeder *Feeder

	refusesToken bool

	noDigests bool // it sends none, or its followers ask for none

	datacenters *catalog.Datacenters

	cuts []func()
}

func newServer(name string, state *state.State) *server {
	return &server{name: name, state: state, ready: true, feeder: NewFeeder(16)}
}

func (s *server) set(change func(*server)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(s)
}

func (s *server) State() *state.State { return locked(s, &s.state) }
func (s *server) Leader() string      { return s.name + ":8300" }
func (s *server) Age() time.Duration  { return locked(s, &s.age) }
func (s *server) Ready() bool         { return locked(s, &s.ready) }

func (s *server) Datacenters() *catalog.Datacenters { return locked(s, &s.datacenters) }

func locked[T any](s *server, field *T) T {
	s.mu.Lock()
	defer s.mu.Unlock()
	return *field
}

func (s *server) serve(ctx context.Context, w io.Writer, to Follower) error {
	return s.feeder.Serve(ctx, w, serverRun{s, s.State()}, to)
}

// serverRun is a server between two restarts. A Source keeps its state.
type serverRun struct {
	*server
	loaded *state.State
}

func (r serverRun) State() *state.State { return r.loaded }

// cut ends all feeds.
func (s *server) cut() {
	s.mu.Lock()
	cuts := s.cuts
	s.cuts = nil
	s.mu.Unlock()
	for _, cut := range cuts {
		cut()
	}
}

// cluster opens feeds at its servers in turn and records the requests.
type cluster struct {
	ctx     context.Context
	servers []*server
	serving sync.WaitGroup

	mu    sync.Mutex
	next  int
	asked []string // "server since"
}

// namedPipe is a feed that names its server.
type namedPipe struct {
	net.Conn
	name string
}

func (p namedPipe) Server() string { return p.name }

func (c *cluster) open(_ context.Context, since uint64, copied bool) (io.ReadCloser, error) {
	c.mu.Lock()
	s := c.servers[c.next%len(c.servers)]
	c.next++
	c.asked = append(c.asked, fmt.Sprint(s.name, " ", since))
	c.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down {
		return nil, errors.New("connection refused")
	}
	if s.refusesToken {
		return nil, ErrTokenRefused
	}
	near, far := net.Pipe()
	ctx, cancel := context.WithCancel(c.ctx)
	s.cuts = append(s.cuts, cancel)
	frozen, to := s.frozen, Follower{Since: since, Level: s.level, Replies: far, Copy: copied}
	if !s.noDigests {
		to.Digests = state.DigestVersion
	}
	c.serving.Go(func() {
		defer far.Close()
		defer cancel()
		if frozen {
			<-ctx.Done()
			return
		}
		_ = s.serve(ctx, far, to) // the follower reports errors
	})
	return namedPipe{near, s.name}, nil
}

// asks returns the number of requests since the last call of requests.
func (c *cluster) asks() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.asked)
}

// requests returns the requests since the last call.
func (c *cluster) requests() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := c.asked
	c.asked = nil
	return out
}

// following runs a View of servers until the test ends or stop is called.
func following(t *testing.T, cfg Config, servers ...*server) (v *View, c *cluster, stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	c = &cluster{ctx: ctx, servers: servers}
	cfg.Open = c.open
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	v, err := New(cfg)
	if err != nil {
		cancel()
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { v.Run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
		c.serving.Wait()
	}
	t.Cleanup(stop)
	return v, c, stop
}

// registration is the i-th of a series of instances, each with a check.
func registration(i int) *command.Register {
	id := fmt.Sprintf("service-%05d-%d", i/10, i%10)
	return &command.Register{
		Node: catalog.Node{Name: fmt.Sprintf("node-%04d", i*7919%1000), Address: fmt.Sprintf("10.0.%d.%d", i*7919%1000/256, i*7919%1000%256)},
		Instance: &catalog.Instance{
			ID: id, Name: id[:len(id)-2], Tags: []string{"primary", "v1"}, Address: fmt.Sprintf("10.%d.%d.%d", 1+i>>16, i>>8&255, i&255),
			Port: 8080, Weights: catalog.DefaultWeights,
		},
		Checks: []*catalog.Check{{ID: "check:" + id, Name: "alive", Status: catalog.Passing, ServiceID: id, Type: "tcp"}},
	}
}

// filled returns a state with count instances, at index count.
func filled(t testing.TB, count int) *state.State {
	t.Helper()
	s := state.New()
	for i := range count {
		add(t, s, registration(i))
	}
	return s
}

// add applies commands at the next indexes.
func add(t testing.TB, s *state.State, commands ...command.Command) {
	t.Helper()
	for _, c := range commands {
		if _, err := s.Apply(s.Applied()+1, c); err != nil {
			t.Fatal(err)
		}
	}
}

// rows renders the rows that a View holds of a state, without their index.
func rows(t interface{ Fatal(...any) }, s *state.State) string {
	var b bytes.Buffer
	if err := s.Snapshot().PersistDiscovery(&b); err != nil {
		t.Fatal(err)
	}
	const head, sum = 16, 32
	return string(b.Bytes()[head : b.Len()-sum])
}

func sameRows(t testing.TB, got, want *state.State) {
	t.Helper()
	if rows(t, got) != rows(t, want) || got.Applied() != want.Applied() {
		t.Fatalf("%s: the copy at %d differs from the source at %d", t.Name(), got.Applied(), want.Applied())
	}
}
