package agent

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/catalog/pkg/wait"
	"muster/cmd/internal/config"
)

// nemesis injects host and network faults into a cluster.
type adversary struct {
	c      *testCluster
	rng    *rand.Rand
	faults []fault // the faults to inject

	mu       sync.Mutex
	doors    map[string]string // the URL of each agent's HTTP API
	happened map[string]int    // by name: how often each fault had an effect
	broken   int               // connections that broke with a reply in flight
	retried  int               // writes that agents retried
	slowest  string            // the fault with the longest recovery, and its duration
	longest  time.Duration
}

func newAdversary(c *testCluster, seed uint64) *adversary {
	v := &adversary{c: c, rng: rand.New(rand.NewPCG(seed, 1<<32)), faults: slices.Concat(faults, diskFaults), doors: map[string]string{}, happened: map[string]int{}}
	for _, a := range c.running() {
		v.open(a)
	}
	return v
}

// open publishes an agent's URL to the clients.
func (v *adversary) open(a *testAgent) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.doors[a.name] = "http://" + a.Agent.http.Addrs()[0].String()
}

func (v *adversary) door(name string) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.doors[name]
}

// stablePorts returns a tweak under which a restarted server usually gets its old server port back.
func homes(t *testing.T, rng *rand.Rand) func(*config.Config) {
	t.Helper()
	ports := map[string]int{}
	return func(cfg *config.Config) {
		if !cfg.Server || rng.IntN(4) == 0 {
			return
		}
		for ports[cfg.NodeName] == 0 {
			port := 20000 + rng.IntN(10000)
			if l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port)); err == nil {
				l.Close()
				ports[cfg.NodeName] = port
			}
		}
		cfg.Ports.Server = ports[cfg.NodeName]
	}
}

// fault is one disturbance of a stable cluster.
type fault struct {
	name  string
	parts bool                  // it partitions the leader, so that another one may be elected
	do    func(*adversary) bool // injects and ends the fault, and reports whether it had an effect; the cluster recovers by itself
}

var faults = []fault{
	{"leader killed", false, func(v *adversary) bool { return v.kill(v.c.leader()) }},
	{"server killed", false, func(v *adversary) bool { return v.kill(v.follower()) }},
	{"client killed", false, func(v *adversary) bool { return v.kill(v.c.by[[]string{"c1", "c2"}[v.rng.IntN(2)]]) }},
	{"leader cut off", true, func(v *adversary) bool { return v.cutOff(v.c.leader(), v.c.by["c1"]) }},
	{"server cut off", true, func(v *adversary) bool { return v.cutOff(v.follower(), v.c.by["c2"]) }},
	{"leader changed", false, (*adversary).handOver},
	{"leader cut off as it hands over", true, (*adversary).cutInHandOver},
	{"leader alone as another restarts", true, (*adversary).forget},
}

func (v *adversary) follower() *testAgent {
	leader := v.c.leader()
	others := slices.DeleteFunc(v.c.servers(), func(a *testAgent) bool { return a == leader })
	return others[v.rng.IntN(len(others))]
}

// run injects faults until ctx ends. It then continues until each fault has had an effect, but stops after timeout.
func (v *adversary) run(ctx context.Context, patience time.Duration) {
	began, left := time.Now(), []int(nil)
	for ctx.Err() == nil || len(v.happened) < len(v.faults) && time.Since(began) < patience {
		if len(left) == 0 {
			left = v.rng.Perm(len(v.faults))
		}
		f, begun := v.faults[left[0]], time.Now()
		left = left[1:]
		if f.do(v) {
			v.happened[f.name]++
		}
		v.c.settled()
		if took := time.Since(begun); took > v.longest {
			v.longest, v.slowest = took, fmt.Sprintf("%s, %v", f.name, took.Round(time.Millisecond))
		}
	}
}

// kill crashes an agent and restarts it a little later.
func (v *adversary) kill(a *testAgent) bool {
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
func (v *adversary) crash(a *testAgent) {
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
func (v *adversary) forget() bool {
	leader, other := v.c.leader(), v.follower()
	term := leader.node.Replica.Term()
	v.c.net.set(func(from, to string) bool {
		return (from == leader.name || to == leader.name) && from != other.name && to != other.name
	})
	defer v.c.net.mend()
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
func (v *adversary) reopen(a *testAgent) { v.open(v.c.restart(a)) }

// cutOff isolates agents from all others for a while.
func (v *adversary) cutOff(agents ...*testAgent) bool {
	names := []string{}
	for _, a := range agents {
		names = append(names, a.name)
	}
	rest := slices.DeleteFunc(v.c.running(), func(a *testAgent) bool { return slices.Contains(agents, a) })
	v.c.net.split(names...)
	defer v.c.net.mend()
	v.c.await("a leader among the majority", func() error { _, err := agree(rest); return err })
	v.pause(1500)
	return true
}

// handOver transfers leadership.
func (v *adversary) handOver() bool {
	old := v.c.leader()
	if err := old.node.Replica.TransferLeadership(v.c.t.Context(), ""); err != nil {
		return false
	}
	return v.c.leader() != old
}

// cutInHandOver has another server elected during the old leader's lease, without the old leader finding out.
func (v *adversary) cutInHandOver() bool {
	old := v.c.leader()
	term := old.node.Replica.Term()
	others := slices.DeleteFunc(v.c.running(), func(a *testAgent) bool { return a == old })
	v.c.net.set(func(from, to string) bool { return to == old.name }) // it can still send
	defer v.c.net.mend()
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
func (v *adversary) pause(longest int) {
	_ = wait.Sleep(context.Background(), time.Duration(v.rng.IntN(longest))*time.Millisecond)
}

// breakReplies randomly breaks connections between agents just as they deliver data. The request has then been
// executed, but its reply is lost.
func (v *adversary) breakReplies() {
	next := time.Now()
	v.c.net.lose(func() bool {
		// This mostly hits busy connections, so that elections can finish.
		if now := time.Now(); rand.IntN(300) == 0 && now.After(next) {
			next = now.Add(50 * time.Millisecond)
			v.broken++
			return true
		}
		return false
	})
}

// observe adds an agent's retry count to the total. Call it before the agent stops.
func (v *adversary) observe(a *testAgent) {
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
