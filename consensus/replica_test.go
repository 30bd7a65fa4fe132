package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/contrib/testkit/testwait"
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(crashDir); dir != "" {
		os.Exit(writeUntilKilled(dir))
	}
	goleak.VerifyTestMain(m)
}

const nodeID = "6d1f4a9e-0b9c-4d0e-9f3b-5a0d4a9c8e11"

// listen returns a port with a new address, on a network of its own.
func listen() *port { return newNetwork().listen("") }

// config returns the configuration of a server that bootstraps itself in dir.
func config(dir string) Config {
	ln := listen()
	return Config{Dir: dir, ID: nodeID, Address: ln.Addr().String(), Transport: ln, Bootstrap: true, DiskTimeout: testwait.Timeout}
}

// start opens and starts a replica, and closes it when the test ends.
func start(t testing.TB, cfg Config) (*Replica, *state.State) {
	t.Helper()
	st := state.New()
	r, err := New(cfg, st)
	if err != nil {
		t.Fatal(err)
	}
	return run(t, r), st
}

func run(t testing.TB, r *Replica) *Replica {
	t.Helper()
	t.Cleanup(func() { r.Close() })
	if err := r.Start(); err != nil {
		t.Fatal(err)
	}
	return r
}

// leader starts a replica and waits until it is the leader.
func leader(t testing.TB, cfg Config) (*Replica, *state.State) {
	t.Helper()
	r, st := start(t, cfg)
	awaitLead(t, r, true)
	return r, st
}

func awaitLead(t testing.TB, r *Replica, want bool) {
	t.Helper()
	deadline := time.After(testwait.Timeout)
	for {
		select {
		case got := <-r.Leading():
			if got == want {
				return
			}
		case <-deadline:
			t.Fatalf("leadership did not become %v", want)
		}
	}
}

func set(key string) *command.SetKey {
	return &command.SetKey{Key: []byte(key), Value: []byte("value of " + key)}
}

func put(t testing.TB, r *Replica, keys ...string) {
	t.Helper()
	for _, k := range keys {
		if res, err := r.Apply(testwait.Context(t), set(k)); err != nil || !res.OK {
			t.Fatalf("put %s: %+v, %v", k, res, err)
		}
	}
}

// keys returns n key names.
func keys(prefix string, n int) []string {
	out := make([]string, n)
	for i := range out {
		out[i] = fmt.Sprintf("%s/%05d", prefix, i)
	}
	return out
}

func expectKeys(t testing.TB, st *state.State, want ...string) {
	t.Helper()
	snap := st.Snapshot()
	for _, k := range want {
		p, _ := snap.Pair(k)
		if p == nil {
			t.Fatalf("key %s is lost", k)
		}
		if string(p.Value) != "value of "+k {
			t.Fatalf("key %s has value %q", k, p.Value)
		}
	}
}

// dump returns the persisted form of a state.
func dump(t testing.TB, st *state.State) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := st.Snapshot().Persist(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestReopenHasEverything(t *testing.T) {
	cfg := config(t.TempDir())
	r, st := leader(t, cfg)
	put(t, r, keys("a", 50)...)
	if _, err := r.Apply(testwait.Context(t), &command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}}); err != nil {
		t.Fatal(err)
	}
	before := dump(t, st)
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	cfg.Transport = listen()
	r, st = leader(t, cfg)
	if !r.Ready() {
		t.Error("leads but is not ready")
	}
	if !bytes.Equal(before, dump(t, st)) {
		t.Error("the state differs after a restart")
	}
	put(t, r, "after")
}

func TestOneAgentPerDirectory(t *testing.T) {
	cfg := config(t.TempDir())
	r, _ := leader(t, cfg)
	second := cfg
	second.Transport = listen()
	_, err := New(second, state.New())
	if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("in use by another agent (process %d)", os.Getpid())) {
		t.Fatalf("second open: %v", err)
	}
	put(t, r, "still", "works")
	r.Close()
	leader(t, second)
}

func TestTwoReplicasInOneProcess(t *testing.T) {
	for range 2 {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			r, st := leader(t, config(t.TempDir()))
			put(t, r, keys("a", 20)...)
			expectKeys(t, st, keys("a", 20)...)
		})
	}
}

func TestCloseUnderLoad(t *testing.T) {
	r, st := leader(t, config(t.TempDir()))
	var work sync.WaitGroup
	acked := make([][]string, 8)
	for w := range acked {
		work.Go(func() {
			for i := 0; ; i++ {
				k := fmt.Sprintf("%d/%d", w, i)
				if _, err := r.Apply(context.Background(), set(k)); err != nil {
					if catalog.CodeOf(err) != catalog.Unavailable {
						t.Errorf("Apply while closing: %v", err)
					}
					return
				}
				acked[w] = append(acked[w], k)
			}
		})
	}
	testwait.Until(t, "write load", func() bool { return st.Applied() > 50 })
	var closing sync.WaitGroup
	for range 3 {
		closing.Go(func() {
			if err := r.Close(); err != nil {
				t.Error(err)
			}
		})
	}
	closing.Wait()
	work.Wait()
	for _, a := range acked {
		expectKeys(t, st, a...)
	}
	awaitLead(t, r, false)
}

func TestCloseWithoutStart(t *testing.T) {
	cfg := config(t.TempDir())
	r, err := New(cfg, state.New())
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := cfg.Transport.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("transport after Close: %v", err)
	}
}

func TestTransportClosedFirst(t *testing.T) {
	cfg := config("")
	log := &logBuffer{}
	cfg.Logger = log.logger()
	r, _ := leader(t, cfg)
	cfg.Transport.Close()
	put(t, r, "alone")
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(log.String(), "failed to accept") {
		t.Error(log.String())
	}
}

func TestConfigReportsAllMissingFields(t *testing.T) {
	_, err := New(Config{}, state.New())
	for _, name := range []string{"ID", "Address", "Transport"} {
		if err == nil || !strings.Contains(err.Error(), name+" is missing") {
			t.Errorf("the error does not mention %s: %v", name, err)
		}
	}
}

// logBuffer collects JSON logs of all levels. It is safe for concurrent use.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

func (l *logBuffer) logger() *slog.Logger {
	return slog.New(slog.NewJSONHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug - 4, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}}))
}

// unjoinedReplica returns a running replica that belongs to no cluster.
func unjoinedReplica(t *testing.T) *Replica {
	cfg := config("")
	cfg.Bootstrap = false
	r, _ := start(t, cfg)
	return r
}

func closedReplica(t *testing.T) *Replica {
	r, _ := leader(t, config(""))
	r.Close()
	return r
}

func unstartedReplica(t *testing.T) *Replica {
	r, err := New(config(""), state.New())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	return r
}

func leaderReplica(t *testing.T) *Replica {
	r, _ := leader(t, config(""))
	return r
}

func expiredContext(t *testing.T) context.Context {
	ctx, cancel := context.WithDeadline(context.Background(), time.Now().Add(-time.Second))
	t.Cleanup(cancel)
	return ctx
}
