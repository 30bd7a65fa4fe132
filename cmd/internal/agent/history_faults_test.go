package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/testwait"
	"muster/catalog/pkg/wait"
	"muster/cmd/internal/config"
)

// nemesis injects host and network faults into a cluster.
type nemesis struct {
	c      *testCluster
	rng    *rand.Rand
	faults []fault // the faults to inject

	mu       sync.Mutex
	urls     map[string]string // the URL of each agent's HTTP API
	happened map[string]int    // by name: how often each fault had an effect
	broken   int               // connections that broke with a reply in flight
	retried  int               // writes that agents retried
	slowest  string            // the fault with the longest recovery, and its duration
	longest  time.Duration
}

func newNemesis(c *testCluster, seed uint64) *nemesis {
	v := &nemesis{c: c, rng: rand.New(rand.NewPCG(seed, 1<<32)), faults: slices.Concat(faults, diskFaults), urls: map[string]string{}, happened: map[string]int{}}
	for _, a := range c.running() {
		v.open(a)
	}
	return v
}

// open publishes an agent's URL to the clients.
func (v *nemesis) open(a *testAgent) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.urls[a.name] = "http://" + a.Agent.http.Addrs()[0].String()
}

func (v *nemesis) agentURL(name string) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.urls[name]
}

// stablePorts returns a tweak under which a restarted server usually gets its old server port back.
func stablePorts(t *testing.T, rng *rand.Rand) func(*config.Config) {
	t.Helper()
	ports := map[string]int{}
	return func(cfg *config.Config) {
		if !cfg.Server || rng.IntN(4) == 0 {
			return
		}
		if ports[cfg.NodeName] == 0 {
			ports[cfg.NodeName] = freshPort(t)
		}
		cfg.Ports.Server = ports[cfg.NodeName]
	}
}

// fault is one disturbance of a stable cluster.
type fault struct {
	name       string
	partitions bool                // it partitions the leader, so that another one may be elected
	do         func(*nemesis) bool // injects and ends the fault, and reports whether it had an effect; the cluster recovers by itself
}

var faults = []fault{
	{"leader killed", false, func(v *nemesis) bool { return v.kill(v.c.leader()) }},
	{"server killed", false, func(v *nemesis) bool { return v.kill(v.follower()) }},
	{"client killed", false, func(v *nemesis) bool { return v.kill(v.c.by[[]string{"c1", "c2"}[v.rng.IntN(2)]]) }},
	{"leader cut off", true, func(v *nemesis) bool { return v.cutOff(v.c.leader(), v.c.by["c1"]) }},
	{"server cut off", true, func(v *nemesis) bool { return v.cutOff(v.follower(), v.c.by["c2"]) }},
	{"leader changed", false, (*nemesis).handOver},
	{"leader cut off as it hands over", true, (*nemesis).cutInHandOver},
	{"leader alone as another restarts", true, (*nemesis).restartVoter},
}

func (v *nemesis) follower() *testAgent {
	leader := v.c.leader()
	others := slices.DeleteFunc(v.c.servers(), func(a *testAgent) bool { return a == leader })
	return others[v.rng.IntN(len(others))]
}

// run injects faults until ctx ends. It then continues until each fault has had an effect, but stops after timeout.
func (v *nemesis) run(ctx context.Context, timeout time.Duration) {
	began, left := time.Now(), []int(nil)
	for ctx.Err() == nil || len(v.happened) < len(v.faults) && time.Since(began) < timeout {
		if len(left) == 0 {
			left = v.rng.Perm(len(v.faults))
		}
		f, begun := v.faults[left[0]], time.Now()
		left = left[1:]
		if f.do(v) {
			v.happened[f.name]++
		}
		v.c.awaitStable()
		if took := time.Since(begun); took > v.longest {
			v.longest, v.slowest = took, fmt.Sprintf("%s, %v", f.name, took.Round(time.Millisecond))
		}
	}
}

// kill crashes an agent and restarts it a little later.
func (v *nemesis) kill(a *testAgent) bool {
	led, term := a.node.IsLeader(), uint64(0)
	if led {
		term = a.node.Replica.Term()
	}
	v.crash(a)
	next := v.c.leader()
	v.pause(500)
	v.reopen(a)
	return !led || next.name != a.name && next.node.Replica.Term() > term
}

// crash stops an agent as a host failure would.
func (v *nemesis) crash(a *testAgent) {
	v.observe(a)
	// Cut its connections first, so that it cannot finish anything in flight.
	for _, k := range a.closers.list {
		if slices.Contains([]string{"server port", "dialer", "forwarder"}, k.name) {
			_ = k.close() // errors do not matter in a crash
		}
	}
	v.c.kill(a)
}

// restartVoter cuts the leader off from one follower, and then from the other, which restarts at that moment. The
// restarted follower remembers no leader and elects a new one while the old leader may still rely on its lease.
func (v *nemesis) restartVoter() bool {
	leader, other := v.c.leader(), v.follower()
	term := leader.node.Replica.Term()
	v.c.net.set(func(from, to string) bool {
		return (from == leader.name || to == leader.name) && from != other.name && to != other.name
	})
	defer v.c.net.heal()
	v.pause(1000)
	v.c.net.split(leader.name)
	v.crash(other)
	v.reopen(other)
	others := slices.DeleteFunc(v.c.running(), func(a *testAgent) bool { return a == leader })
	v.c.await("a leader without the old one", func() error { _, err := agree(others); return err })
	v.pause(500)
	return leader.node.Replica.Term() == term
}

// reopen starts an agent again.
func (v *nemesis) reopen(a *testAgent) { v.open(v.c.restart(a)) }

// cutOff isolates agents from all others for a while.
func (v *nemesis) cutOff(agents ...*testAgent) bool {
	names := []string{}
	for _, a := range agents {
		names = append(names, a.name)
	}
	rest := slices.DeleteFunc(v.c.running(), func(a *testAgent) bool { return slices.Contains(agents, a) })
	v.c.net.split(names...)
	defer v.c.net.heal()
	v.c.await("a leader among the majority", func() error { _, err := agree(rest); return err })
	v.pause(1500)
	return true
}

// handOver transfers leadership.
func (v *nemesis) handOver() bool {
	old := v.c.leader()
	if err := old.node.Replica.TransferLeadership(v.c.t.Context(), ""); err != nil {
		return false
	}
	return v.c.leader() != old
}

// cutInHandOver has another server elected during the old leader's lease, without the old leader finding out.
func (v *nemesis) cutInHandOver() bool {
	old := v.c.leader()
	term := old.node.Replica.Term()
	others := slices.DeleteFunc(v.c.running(), func(a *testAgent) bool { return a == old })
	v.c.net.set(func(from, to string) bool { return to == old.name }) // it can still send
	defer v.c.net.heal()
	handing, stop := context.WithCancel(v.c.t.Context())
	var transfer sync.WaitGroup
	transfer.Go(func() { _ = old.node.Replica.TransferLeadership(handing, "") }) // it never learns the result
	defer transfer.Wait()
	defer stop()
	v.c.await("an heir", func() error {
		for _, s := range others {
			if s.node.Replica != nil && s.node.Replica.Term() > term {
				return nil
			}
		}
		return errors.New("none yet")
	})
	v.c.net.split(old.name)
	v.c.await("a leader without the old one", func() error { _, err := agree(others); return err })
	v.pause(1500)
	return old.node.Replica.Term() == term
}

// pause sleeps for a random time of up to longest milliseconds.
func (v *nemesis) pause(longest int) {
	_ = wait.Sleep(context.Background(), time.Duration(v.rng.IntN(longest))*time.Millisecond)
}

// breakReplies randomly breaks connections between agents just as they deliver data. The request has then been
// executed, but its reply is lost.
func (v *nemesis) breakReplies() {
	next, rng := time.Now(), rand.New(rand.NewPCG(v.rng.Uint64(), 0)) // used under the lock of the network
	v.c.net.lose(func() bool {
		// This mostly hits busy connections, so that elections can finish.
		if now := time.Now(); rng.IntN(300) == 0 && now.After(next) {
			next = now.Add(50 * time.Millisecond)
			v.broken++
			return true
		}
		return false
	})
}

// observe adds an agent's retry count to the total. Call it before the agent stops.
func (v *nemesis) observe(a *testAgent) {
	const series = `muster_rpc_retries_total{of="write"} `
	code, text := a.call(http.MethodGet, "/metrics", "")
	_, value, found := strings.Cut(text, series)
	value, _, _ = strings.Cut(value, "\n")
	n, err := strconv.Atoi(value)
	if code != http.StatusOK || !found || err != nil {
		v.c.t.Errorf("%s has no series %s: %d, %v", a.name, series, code, err)
	}
	v.retried += n
}

// diskFaults affect the data directories of servers.
var diskFaults = []fault{
	{"server back with an old copy of its directory", false, (*nemesis).oldCopy},
	{"server back with a damaged log", false, (*nemesis).damage},
	{"server with the data of another cluster joins", false, (*nemesis).foreignServer},
}

// oldCopy restarts a server from an earlier copy of its raft directory.
func (v *nemesis) oldCopy() bool {
	a := v.follower()
	v.crash(a)
	saved := filepath.Join(v.c.t.TempDir(), "raft")
	if err := os.CopyFS(saved, os.DirFS(filepath.Join(a.dataDir, "raft"))); err != nil {
		v.c.t.Error(err)
	}
	v.reopen(a)
	v.c.awaitStable()
	a = v.c.by[a.name]
	v.pause(1000)
	ahead := a.node.State.Applied()
	v.crash(a)
	dir := filepath.Join(a.dataDir, "raft")
	if err := os.RemoveAll(dir); err != nil {
		v.c.t.Error(err)
	}
	if err := os.Rename(saved, dir); err != nil {
		v.c.t.Error(err)
	}
	v.reopen(a)
	return ahead > 0
}

// damage flips a bit in the middle of a server's log.
func (v *nemesis) damage() bool {
	a := v.follower()
	v.crash(a)
	defer v.reopen(a)
	largest, at := "", int64(0)
	err := filepath.WalkDir(filepath.Join(a.dataDir, "raft", "wal"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".wal" {
			return err
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		end := int64(len(data))
		for end > 0 && data[end-1] == 0 {
			end--
		}
		if end/2 > at {
			largest, at = path, end/2
		}
		return nil
	})
	if err != nil || largest == "" {
		v.c.t.Errorf("no log to damage: %v", err)
		return false
	}
	f, err := os.OpenFile(largest, os.O_RDWR, 0)
	if err != nil {
		v.c.t.Error(err)
		return false
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil {
		v.c.t.Error(err)
	}
	b[0] ^= 4
	if _, err := f.WriteAt(b, at); err != nil {
		v.c.t.Error(err)
	}
	return true
}

// foreignServer joins a server that was a cluster of its own.
func (v *nemesis) foreignServer() bool {
	s := setup{name: fmt.Sprintf("x%d", time.Now().UnixNano()), expect: 1, dataDir: v.c.t.TempDir()}
	s.network = v.c.net.of(s.name)
	alone := s.start(v.c.t)
	testwait.NoError(v.c.t, "a cluster of one", func() error {
		if alone.node.State.Snapshot().Level() < catalog.Level {
			return fmt.Errorf("it has no history yet")
		}
		return nil
	})
	alone.abandon()
	s.join = v.c.addresses()
	joined := s.start(v.c.t)
	defer joined.abandon()
	v.c.net.place(joined)
	v.pause(1500)
	for _, server := range v.c.leader().node.Replica.Servers() {
		if server.ID == joined.node.ID {
			v.c.t.Error("a server with other data was added to raft")
		}
	}
	return len(joined.node.LAN.Members()) > 1
}

func historySettings(t *testing.T) (duration time.Duration, seed uint64) {
	t.Helper()
	duration, seed = 15*time.Second, 1
	if os.Getenv("MUSTER_HISTORY") != "" || os.Getenv("MUSTER_LOCKS") != "" {
		seed = rand.Uint64() // long runs explore; the report prints the seed
	}
	var err error
	if text := os.Getenv("MUSTER_HISTORY"); text != "" {
		if duration, err = time.ParseDuration(text); err != nil {
			t.Fatal(err)
		}
	}
	if text := os.Getenv("MUSTER_HISTORY_SEED"); text != "" {
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatal(err)
		}
	}
	return duration, seed
}

// reportFirst reports the first ten errors.
func reportFirst(t *testing.T, faults []string) {
	t.Helper()
	for i, what := range faults {
		if i == 10 {
			t.Errorf("and %d more", len(faults)-i)
			return
		}
		t.Error(what)
	}
}
