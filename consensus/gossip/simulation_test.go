package gossip

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"muster/catalog/pkg/testwait"
)

const (
	simulatedServers = 3
	simulatedLoss    = 0.01
	simulatedQuiet   = 20 * time.Second
	simulatedDeaths  = 4 // of each kind
	// feedInterval is the time between two heartbeats of a feed; see package rpc.
	feedInterval = 500 * time.Millisecond
)

// TestSimulation runs a pool of 100 agents in virtual time, over a network that loses packets. Other sizes:
//
//	MUSTER_SIMULATE=100,300,1000 go test ./consensus/gossip -run Simulation -v -timeout 0
func TestSimulation(t *testing.T) {
	sizes := []int{100}
	if list := os.Getenv("MUSTER_SIMULATE"); list != "" {
		sizes = nil
		for _, word := range strings.Split(list, ",") {
			n, err := strconv.Atoi(word)
			if err != nil || n < 10 {
				t.Fatalf("MUSTER_SIMULATE: %q is not a number of agents, 10 at least", word)
			}
			sizes = append(sizes, n)
		}
	}
	var worst []time.Duration
	for _, size := range sizes {
		s := simulate(t, size, func(t *testing.T, _ int, cfg Config) *Pool { return start(t, cfg) })
		worst = append(worst, slices.Max(s.killed))
	}
	if len(sizes) > 1 {
		const many = 5000
		found := extrapolate(sizes, worst, many)
		t.Logf("%d agents, extrapolated: found by all after %v when killed, and after %v at worst when cut off",
			many, found.Round(10*time.Millisecond), (found + feedInterval).Round(10*time.Millisecond))
	}
}

// simulate runs one simulation and checks the documented bounds. startAgent starts the agent with index i.
func simulate(t *testing.T, size int, startAgent func(t *testing.T, i int, cfg Config) *Pool) *simulation {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	s := &simulation{startAgent: startAgent}
	inVirtualTime(t, func(t *testing.T, network *memoryNet) { s.run(t, network, size) })
	t.Logf("%d agents: %v", size, s)
	limit := 2 * time.Second
	if size > 100 {
		limit = 5 * time.Second
	}
	if worst := max(slices.Max(s.killed), slices.Max(s.cutOff)); worst > limit {
		t.Errorf("%d agents: all knew of a failure after %v, want at most %v", size, worst, limit)
	}
	if worst := slices.Max(s.spread); worst > limit/2 {
		t.Errorf("%d agents: all knew of a new tag after %v, want at most %v", size, worst, limit/2)
	}
	if s.wrong > 0 {
		t.Errorf("a live member was declared failed %d times", s.wrong)
	}
	return s
}

// simulation is a pool of agents and its measurements.
type simulation struct {
	pools      []*Pool
	ports      []*port
	startAgent func(t *testing.T, i int, cfg Config) *Pool

	mu     sync.Mutex
	dead   map[string]int // how many members have marked each victim failed
	last   time.Time      // when the last of them did
	wrong  int            // how often a live member was marked failed
	ended  bool
	killed []time.Duration
	cutOff []time.Duration
	spread []time.Duration // until all members knew of a new tag

	packets, bytes float64 // per agent and second, while idle
}

func (s *simulation) String() string {
	return fmt.Sprintf("found by all after %v when killed and %v when cut off; a tag known to all after %v; %d false alarms; %.1f packets and %.0f bytes per agent and second",
		s.killed, s.cutOff, s.spread, s.wrong, s.packets, s.bytes)
}

func (s *simulation) run(t *testing.T, network *memoryNet, size int) {
	s.dead = map[string]int{}
	network.loss = simulatedLoss
	stop := make(chan struct{})
	var work sync.WaitGroup
	defer work.Wait()
	defer close(stop)
	for i := range size {
		cfg := network.agent(fmt.Sprint("n", i), defaultTiming, func(c *Config) { c.Logger = slog.New(&failureLog{s: s}) })
		if i < simulatedServers {
			server(&cfg)
		}
		p := s.startAgent(t, i, cfg)
		s.ports, s.pools = append(s.ports, p.transport.(*port)), append(s.pools, p)
	}
	s.form(t, network)
	for i := range simulatedServers {
		work.Go(func() { s.feeds(i, stop) })
	}
	time.Sleep(simulatedQuiet)
	packets, bytes := s.traffic()
	time.Sleep(simulatedQuiet)
	after, more := s.traffic()
	per := float64(size) * simulatedQuiet.Seconds()
	s.packets, s.bytes = float64(after-packets)/per, float64(more-bytes)/per
	for i := range simulatedDeaths {
		s.spread = append(s.spread, s.setTag(t, s.pools[simulatedServers+i]))
	}
	for i := range simulatedDeaths {
		s.killed = append(s.killed, s.kill(size-1-2*i, killed))
		s.cutOff = append(s.cutOff, s.kill(size-2-2*i, cutOff))
	}
	s.end()
}

// end closes all pools at once and stops counting failures.
func (s *simulation) end() {
	s.mu.Lock()
	s.ended = true
	s.mu.Unlock()
	var closing sync.WaitGroup
	for i, p := range s.pools {
		s.ports[i].state.Store(killed)
		closing.Go(func() { _ = p.Close() })
	}
	closing.Wait()
}

// form joins all agents over streams and then drops the queued broadcasts. Otherwise each agent would send some 40
// messages about each other one, which takes longer than the rest of the simulation.
func (s *simulation) form(t *testing.T, network *memoryNet) {
	network.mute.Store(true)
	for range 2 { // the second pass tells early agents about later ones
		for _, p := range s.pools[1:] {
			join(t, p, s.pools[0])
		}
	}
	for _, p := range s.pools {
		list := p.running()
		if n := list.NumMembers(); n != len(s.pools) {
			t.Fatalf("%s knows %d of %d members", p.cfg.Name, n, len(s.pools))
		}
		queue := reflect.ValueOf(list).Elem().FieldByName("broadcasts")
		(*(**memberlist.TransmitLimitedQueue)(queue.Addr().UnsafePointer())).Reset()
	}
	network.mute.Store(false)
}

// feeds imitates a server's feeds: at each heartbeat it suspects the clients that did not answer the previous one.
func (s *simulation) feeds(server int, stop <-chan struct{}) {
	tick := time.NewTicker(feedInterval)
	defer tick.Stop()
	silent := map[int]bool{}
	for {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		for i := simulatedServers + server; i < len(s.pools); i += simulatedServers {
			if silent[i] {
				s.pools[server].Suspect(s.pools[i].cfg.Name, feedInterval)
			}
			silent[i] = s.ports[i].state.Load() != running
		}
	}
}

// kill stops a client and returns how long it took until all others knew. Its server sees the connection break if it
// was killed, but not if it was cut off.
func (s *simulation) kill(i int, how int32) time.Duration {
	victim := s.pools[i]
	name, began := victim.cfg.Name, time.Now()
	s.mu.Lock()
	s.dead[name] = 0
	others := len(s.pools) - len(s.dead)
	s.mu.Unlock()
	s.ports[i].state.Store(how)
	if how == killed {
		s.pools[i%simulatedServers].Suspect(name, 0)
	}
	_ = victim.Close() // sends nothing, and waits for its last pings to time out
	for found := 0; found < others; time.Sleep(10 * time.Millisecond) {
		s.mu.Lock()
		found = s.dead[name]
		s.mu.Unlock()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last.Sub(began).Round(10 * time.Millisecond)
}

func (s *simulation) traffic() (packets, bytes int64) {
	for _, p := range s.ports {
		packets += p.sent.packets.Load()
		bytes += p.sent.bytes.Load()
	}
	return packets, bytes
}

// setTag changes the tags of a member and returns how long it took until all members knew.
func (s *simulation) setTag(t *testing.T, from *Pool) time.Duration {
	began := time.Now()
	var setting sync.WaitGroup
	defer setting.Wait()
	defer time.Sleep(2 * time.Second) // lets the retransmissions end
	setting.Go(func() {
		if err := from.SetTags(map[string]string{"new": "1"}); err != nil {
			t.Error(err)
		}
	})
	for _, p := range s.pools {
		testwait.Until(t, "the new tag", func() bool {
			m, _, _ := p.members.find(from.cfg.Name)
			return m.Tags["new"] == "1"
		})
	}
	return time.Since(began)
}

// extrapolate fits a line to times that grow with the logarithm of the size, as in an epidemic, and evaluates it at to.
func extrapolate(sizes []int, times []time.Duration, to int) time.Duration {
	var n, x, y, xx, xy float64
	for i, size := range sizes {
		at, took := math.Log(float64(size)), float64(times[i])
		n, x, y, xx, xy = n+1, x+at, y+took, xx+at*at, xy+at*took
	}
	slope := (n*xy - x*y) / (n*xx - x*x)
	return time.Duration(y/n + slope*(math.Log(float64(to))-x/n))
}

func TestExtrapolate(t *testing.T) {
	times := []time.Duration{2 * time.Second, 3 * time.Second, 4 * time.Second}
	if got := extrapolate([]int{10, 100, 1000}, times, 10_000).Round(time.Millisecond); got != 5*time.Second {
		t.Errorf("after 2, 3 and 4 seconds for 10, 100 and 1,000, %v for 10,000", got)
	}
}

// failureLog is a log handler that counts an agent's "member failed" lines.
type failureLog struct{ s *simulation }

func (*failureLog) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }
func (a *failureLog) WithAttrs([]slog.Attr) slog.Handler         { return a }
func (a *failureLog) WithGroup(string) slog.Handler              { return a }

func (a *failureLog) Handle(_ context.Context, r slog.Record) error {
	if r.Message != "member failed" {
		return nil
	}
	r.Attrs(func(attr slog.Attr) bool {
		if attr.Key != "member" {
			return true
		}
		a.s.mu.Lock()
		defer a.s.mu.Unlock()
		_, dead := a.s.dead[attr.Value.String()]
		switch {
		case a.s.ended:
		case dead:
			a.s.dead[attr.Value.String()]++
			a.s.last = time.Now()
		default:
			a.s.wrong++
		}
		return false
	})
	return nil
}
