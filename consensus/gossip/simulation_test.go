package gossip

import (
	"context"
	"errors"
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

	"muster/catalog/state"
	"muster/consensus/liveness"
	"muster/contrib/testkit/testwait"
)

const (
	simulatedServers = 3
	simulatedLoss    = 0.01
	simulatedQuiet   = 20 * time.Second
	simulatedDeaths  = 4 // of each kind
	// maxAnnounceRate is the most packets that an agent may send in a second while half of all members announce. The
	// announcements take up to 100, and the news of the dead servers takes the rest.
	maxAnnounceRate = 200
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
		t.Errorf("%d agents: 99 %% knew of a new tag after %v, want at most %v", size, worst, limit/2)
	}
	if s.missed > size/100 {
		t.Errorf("%d agents: gossip missed %d members in %d changes of a tag, want at most %d", size, s.missed, len(s.spread), size/100)
	}
	if s.wrong > 0 {
		t.Errorf("a live member was declared failed %d times", s.wrong)
	}
	if s.announced > limit || s.announceRate > maxAnnounceRate {
		t.Errorf("%d agents: all had all announcements after %v, and one sent %d packets in a second", size, s.announced, s.announceRate)
	}
	return s
}

// simulation is a pool of agents and its measurements.
type simulation struct {
	pools      []*Pool
	machines   []*machine
	startAgent func(t *testing.T, i int, cfg Config) *Pool

	mu     sync.Mutex
	dead   map[string]int // how many members have marked each victim failed
	last   time.Time      // when the last of them did
	wrong  int            // how often a live member was marked failed
	ended  bool
	killed []time.Duration
	cutOff []time.Duration
	spread []time.Duration // until 99 % of the members knew of a new tag
	missed int             // how often a member learned of a new tag only from a full state exchange

	packets, bytes float64 // per agent and second, while idle

	// Half of the members announce a failure while no server is left.
	announced     time.Duration // until all members had all announcements
	announceRate  int64         // the most packets that an agent sent in a second
	announceBytes int64         // sent by the average agent until it was quiet again
}

func (s *simulation) String() string {
	return fmt.Sprintf("found by all after %v when killed and %v when cut off; a tag known to 99 %% after %v, with %d members missed; %d false alarms; %.1f packets and %.0f bytes per agent and second; "+
		"announcements of half of them known to all after %v, for at most %d packets a second and %d kB per agent",
		s.killed, s.cutOff, s.spread, s.missed, s.wrong, s.packets, s.bytes, s.announced, s.announceRate, s.announceBytes/1000)
}

func (s *simulation) run(t *testing.T, network *memoryNet, size int) {
	s.dead = map[string]int{}
	network.loss = simulatedLoss
	ctx, stopServers := context.WithCancel(t.Context())
	var work sync.WaitGroup
	defer work.Wait()
	defer stopServers()
	for i := range size {
		cfg := network.agent(fmt.Sprint("n", i), defaultTiming, func(c *Config) { c.Logger = slog.New(&failureLog{s: s}) })
		if i < simulatedServers {
			server(&cfg)
		}
		p := s.startAgent(t, i, cfg)
		s.machines, s.pools = append(s.machines, cfg.Network.(*machine)), append(s.pools, p)
	}
	s.form(t, network)
	var leases [simulatedServers]liveness.LeaseTable
	work.Go(func() { s.feeds(ctx, &leases) })
	work.Go(func() { s.monitor(&leases).Run(ctx) })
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
		s.killed = append(s.killed, s.kill(size-1-2*i, (*machine).kill))
		s.cutOff = append(s.cutOff, s.kill(size-2-2*i, (*machine).cutOff))
	}
	stopServers()
	s.announceWithoutServers(t)
	s.end()
}

// end closes all pools at once and stops counting failures.
func (s *simulation) end() {
	s.mu.Lock()
	s.ended = true
	s.mu.Unlock()
	var closing sync.WaitGroup
	for i, p := range s.pools {
		s.machines[i].kill()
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

// feeds imitates the servers' feeds: each running client renews its lease at each heartbeat. Every tenth client cannot
// reach the server port, so only pings show that it is alive.
func (s *simulation) feeds(ctx context.Context, leases *[simulatedServers]liveness.LeaseTable) {
	for ctx.Err() == nil {
		for i := simulatedServers; i < len(s.pools); i++ {
			if !s.machines[i].ended.Load() && i%10 != 0 {
				leases[i%simulatedServers].Renew(liveness.HolderOf(s.pools[i].cfg.Name, ""))
			}
		}
		time.Sleep(feedInterval)
	}
}

// monitor returns the monitor of the first server, which leads.
func (s *simulation) monitor(leases *[simulatedServers]liveness.LeaseTable) *liveness.Monitor {
	leader := s.pools[0]
	return liveness.NewMonitor(liveness.Config{Self: leader.cfg.ID, Cluster: monitored{leader, leases}, Gossip: leader, Logger: slog.New(slog.DiscardHandler)})
}

// monitored is a simulation as its leader's monitor reads it.
type monitored struct {
	leader *Pool
	leases *[simulatedServers]liveness.LeaseTable
}

func (monitored) Snapshot() *state.Snapshot { return state.New().Snapshot() }

func (monitored) Limits() liveness.Limits {
	return liveness.Limits{Silence: liveness.DefaultSilence, CutOff: 30 * time.Second}
}

func (c monitored) Leases(ctx context.Context, server liveness.Member, known uint64) (liveness.Leases, error) {
	i, err := strconv.Atoi(server.Reports)
	return c.leases[i].Await(ctx, known), errors.Join(err, ctx.Err())
}

func (c monitored) Members() (members []liveness.Member, changed <-chan struct{}) {
	changed = c.leader.Changed()
	for _, m := range c.leader.Members() {
		is := liveness.Member{Name: m.Name, ID: m.ID, Run: m.Run, Addr: m.Addr, Server: m.Server, Dead: m.Status == Failed}
		if m.Server {
			is.Reports = m.Name[1:]
		}
		members = append(members, is)
	}
	return members, changed
}

// announceWithoutServers cuts all servers off, and lets half of the members announce a failed check at the same moment.
func (s *simulation) announceWithoutServers(t *testing.T) {
	var living []int
	s.mu.Lock()
	for i, p := range s.pools {
		if i < simulatedServers {
			s.dead[p.cfg.Name] = 0
			s.machines[i].kill()
		} else if !s.machines[i].ended.Load() {
			living = append(living, i)
		}
	}
	s.mu.Unlock()
	for _, p := range s.pools[:simulatedServers] {
		_ = p.Close()
	}
	senders := living[:min(len(living), len(s.pools)/2)]
	began, sent := time.Now(), make([]int64, len(s.pools))
	_, bytesBefore := s.traffic()
	for i := range sent {
		sent[i] = s.machines[i].Sent().Packets
	}
	for _, i := range senders {
		if err := s.pools[i].Announce(make([]byte, 14)); err != nil { // the size of a notice with one failure
			t.Fatal(err)
		}
	}
	lacks := func(i int) bool {
		b := s.pools[i].announcer
		b.tableMu.Lock()
		defer b.tableMu.Unlock()
		return len(b.byName)+int(b.own.seq) < len(senders)
	}
	busy := func(i int) bool { return s.pools[i].announcer.queue.size() > 0 }
	for step := 1; step <= 10 || slices.ContainsFunc(living, lacks) || slices.ContainsFunc(living, busy); step++ {
		incomplete := slices.ContainsFunc(living, lacks)
		if time.Sleep(time.Second / 10); incomplete {
			s.announced = time.Since(began)
		}
		for i := 0; i < len(sent) && step%10 == 0; i++ {
			now := s.machines[i].Sent().Packets
			s.announceRate, sent[i] = max(s.announceRate, now-sent[i]), now
		}
	}
	_, bytes := s.traffic()
	s.announceBytes = (bytes - bytesBefore) / int64(len(s.pools))
}

// kill stops a client and returns how long it took until all others knew. Its host refuses connections if it was
// killed, and is silent if it was cut off.
func (s *simulation) kill(i int, how func(*machine)) time.Duration {
	victim := s.pools[i]
	name, began := victim.cfg.Name, time.Now()
	s.mu.Lock()
	s.dead[name] = 0
	others := len(s.pools) - len(s.dead)
	s.mu.Unlock()
	how(s.machines[i])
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
	for _, p := range s.machines {
		packets += p.Sent().Packets
		bytes += p.Sent().Bytes
	}
	return packets, bytes
}

// setTag changes the tags of a member, waits until all members know, and returns how long it took until 99 % knew.
// Gossip picks its targets at random, so it sometimes misses a member, which then has to wait for a full state exchange.
func (s *simulation) setTag(t *testing.T, from *Pool) time.Duration {
	began := time.Now()
	var setting sync.WaitGroup
	defer setting.Wait()
	setting.Go(func() {
		if err := from.SetTags(map[string]string{"new": "1"}); err != nil {
			t.Error(err)
		}
	})
	unaware := func() (count int) {
		for _, p := range s.pools {
			if m, _, _ := p.members.find(from.cfg.Name); m.Tags["new"] != "1" {
				count++
			}
		}
		return count
	}
	testwait.Until(t, "99 % of the members to know the new tag", func() bool { return unaware() <= len(s.pools)/100 })
	took := time.Since(began)
	time.Sleep(2 * time.Second) // lets the retransmissions end
	if missed := unaware(); missed > 0 {
		s.missed += missed
		time.Sleep(2 * time.Minute) // in a pool of 1,000, a member starts a full state exchange only every 90 s
	}
	testwait.Equal(t, "the number of members without the new tag", 0, unaware)
	return took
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
