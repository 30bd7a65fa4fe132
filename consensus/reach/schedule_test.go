package reach

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/notify"
	"muster/consensus/gossip"
	"muster/contrib/testkit/testsize"
)

// link is the path to one host of a pool.
type link struct {
	loss   float64 // in each direction
	frozen bool
	err    error // of a connection

	pings, knocks int
}

// pool implements Gossip for thousands of hosts, which are named h0, h1 and so on.
type pool struct {
	*observer
	changed notify.Notifier

	mu      sync.Mutex
	members []gossip.Member
	links   map[netip.Addr]*link
	rng     *rand.Rand
}

const replyTimeout = 400 * time.Millisecond

// inPool runs a test in which all hosts have answered.
func inPool(t *testing.T, hosts int, test func(*pool)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pool{links: map[netip.Addr]*link{}, rng: rand.New(rand.NewPCG(1, 1))}
		p.observer = startObserver(t, p)
		for range hosts {
			p.join(link{})
		}

		time.Sleep(time.Second + time.Duration(hosts/roundSize)*roundInterval)
		test(p)
	})
}

func addrOf(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)}) }

func (p *pool) join(l link) {
	p.mu.Lock()
	defer p.mu.Unlock()

	n := len(p.links)
	name := fmt.Sprint("h", n)
	p.links[addrOf(n)] = &l
	p.members = append(p.members, gossip.Member{Name: name, ID: name, Addr: addrOf(n), Status: gossip.Alive})
	p.register(name, catalog.Passing)
	p.changed.Notify()
}

// change edits the links or the members.
func (p *pool) change(edit func()) {
	p.mu.Lock()
	defer p.mu.Unlock()

	edit()
	p.changed.Notify()
}

// setLoss changes the links to the first n hosts.
func (p *pool) setLoss(n int, loss float64) {
	p.change(func() {
		for i := range n {
			p.links[addrOf(i)].loss = loss
		}
	})
}

// sentIn returns how many pings and connections go out within a time.
func (p *pool) sentIn(d time.Duration) (pings, knocks int) {
	p.change(func() {
		for _, l := range p.links {
			l.pings = 0
			l.knocks = 0
		}
	})

	time.Sleep(d)

	p.change(func() {
		for _, l := range p.links {
			pings += l.pings
			knocks += l.knocks
		}
	})
	return pings, knocks
}

func (p *pool) Members() []gossip.Member {
	p.mu.Lock()
	defer p.mu.Unlock()

	return slices.Clone(p.members)
}

func (p *pool) Changed() <-chan struct{} { return p.changed.Changed() }

func (p *pool) Ping(_ string, at netip.AddrPort) bool {
	p.mu.Lock()
	l := p.links[at.Addr()]
	l.pings++
	answered := p.makesRoundTrip(l) && !l.frozen
	p.mu.Unlock()

	return after(answered)
}

func (p *pool) Knock(at netip.AddrPort) (bool, error) {
	p.mu.Lock()
	l := p.links[at.Addr()]
	l.knocks++
	answered := p.makesRoundTrip(l)
	err := l.err
	p.mu.Unlock()

	if err != nil {
		return false, err
	}
	return after(answered), nil
}

func (p *pool) makesRoundTrip(l *link) bool { return p.rng.Float64() < (1-l.loss)*(1-l.loss) }

// after returns its argument when the caller would know it.
func after(answered bool) bool {
	if !answered {
		time.Sleep(replyTimeout)
	}
	return answered
}

func TestLossesAndCleanSeconds(t *testing.T) {
	// Each letter is a second: r replied, c connected, l lost, v void.
	results := map[rune]result{'r': replied, 'c': connected, 'l': lost, 'v': void}

	for _, tc := range []struct {
		name, history string
		suspect, out  bool
	}{
		{"a host that has never answered", "llllll", false, false},
		{"a host that has answered only pings", "rrllllll", false, false},
		{"a refused connection is an answer", "clll", true, true},
		{"two losses", "crll", true, false},
		{"three losses", "crlll", true, true},
		{"three losses among successes", "crlrrrrlrrrrl", true, true},
		{"losses with five clean seconds between", "crllrrrrrrl", true, false},
		{"four clean seconds", "crlllrrrrr", true, true},
		{"five clean seconds", "crlllrrrrrr", false, false},
		{"a connection is as clean as a ping", "crlllcccccc", false, false},
		{"a missed ping", "crc", true, false},
		{"an agent that stays frozen", "crcccccccc", false, false},
		{"void attempts are no losses", "crlvvvvvv", true, false},
		{"void attempts are not clean", "crlllvvvvvvv", true, true},
	} {
		var h host
		for n, letter := range tc.history {
			h.record(results[letter], time.Unix(int64(n), 0))
		}

		if h.suspect != tc.suspect || h.isOutOfReach() != tc.out {
			t.Errorf("%s: suspect %t and out of reach %t, want %t and %t", tc.name, h.suspect, h.isOutOfReach(), tc.suspect, tc.out)
		}
	}
}

func TestTraffic(t *testing.T) {
	for _, tc := range []struct {
		name          string
		hosts         int
		prepare       func(*pool)
		pings, knocks int // in a minute
	}{
		{"off", 8, func(p *pool) { p.reload(false) }, 0, 0},
		{"calm", 8, func(*pool) {}, 60, 0},
		{"calm, in a large pool", 1000, func(*pool) {}, 60, 0},
		{"a frozen agent gets only its turns", 6, func(p *pool) { p.change(func() { p.links[addrOf(0)].frozen = true }) }, 60, 10},
		{"a silent host gets a ping only in its turn", 6, func(p *pool) { p.setLoss(1, 1) }, 60, 240},
		{"many silent hosts share the rounds", 300, func(p *pool) { p.setLoss(300, 1) }, 60, 60 + 240*roundSize},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inPool(t, tc.hosts, func(p *pool) {
				tc.prepare(p)
				time.Sleep(time.Minute + time.Millisecond)

				if pings, knocks := p.sentIn(time.Minute); pings != tc.pings || knocks != tc.knocks {
					p.t.Errorf("%d pings and %d connections, want %d and %d", pings, knocks, tc.pings, tc.knocks)
				}
			})
		})
	}
}

func TestNewMemberIsTriedAtOnce(t *testing.T) {
	inPool(t, 100, func(p *pool) {
		p.join(link{})
		p.join(link{loss: 1}) // behind a firewall
		time.Sleep(roundInterval + time.Millisecond)

		p.change(func() { p.links[addrOf(100)].loss = 1 })
		p.becomes("h100", 2*time.Minute)
		p.stays("h100", 2*time.Minute)
	})
}

// Every agent of a large pool hears of a new host within a second or two.
func TestConnectionsToANewMemberAreSpread(t *testing.T) {
	members := make([]gossip.Member, 1000)
	for n := range members {
		members[n] = gossip.Member{Name: fmt.Sprint("h", n), Status: gossip.Failed}
	}
	members[0].Status = gossip.Alive

	agentsByRound := map[int]int{}
	for range 200 {
		s := newSchedule("me", func(string) bool { return false })
		s.setMembers(slices.Clone(members))

		for round := range 20 {
			if len(s.round(time.Time{})) > 0 {
				agentsByRound[round]++
			}
		}
	}

	if len(agentsByRound) != 8 {
		t.Errorf("the agents try it in the rounds %v, want all rounds of two seconds", agentsByRound)
	}
}

func TestHostsAreForgotten(t *testing.T) {
	for name, event := range map[string]func(*pool){
		"the catalog fails it": func(p *pool) { p.register("h0", catalog.Critical) },
		"it leaves":            func(p *pool) { p.members[0].Status = gossip.Left },
		"gossip forgets it":    func(p *pool) { p.members = p.members[1:] },
		"it has a successor":   func(p *pool) { p.members[0].ID = "new" },
		"it moves":             func(p *pool) { p.members[0].Port++ },
	} {
		t.Run(name, func(t *testing.T) {
			inPool(t, 3, func(p *pool) {
				p.setLoss(1, 1)
				p.becomes("h0", learnTime)

				p.change(func() { event(p) })
				p.becomes("", 2*roundInterval)
				p.stays("", time.Minute)
			})
		})
	}
}

func TestMemoryFollowsTheMembers(t *testing.T) {
	s := newSchedule("me", func(string) bool { return true })
	for n := range 1000 {
		s.setMembers([]gossip.Member{{Name: fmt.Sprint("h", n), Status: gossip.Alive}})
		for _, r := range []result{connected, lost, lost, lost} {
			s.record(s.turns[0].peer, r, time.Time{})
		}
	}

	if sizes := []int{len(s.hosts), len(s.turns), len(s.newcomers), len(s.suspects)}; slices.Max(sizes) > 1 {
		t.Errorf("the tables have %v entries for one member", sizes)
	}
}

func TestOwnTroubleIsNoLoss(t *testing.T) {
	t.Run("this agent is starved", func(t *testing.T) {
		inPool(t, 3, func(p *pool) {
			p.setLoss(3, 1) // it reads no reply in time
			p.delay.Starve(time.Minute, 500*time.Millisecond)
			p.stays("", pollInterval)

			p.becomes("h0 h1 h2", learnTime)
		})
	})
	t.Run("this agent has no descriptor", func(t *testing.T) {
		inPool(t, 1, func(p *pool) {
			p.change(func() { *p.links[addrOf(0)] = link{frozen: true, err: syscall.EMFILE} })
			p.stays("", time.Minute)

			if log := p.log.get(); len(log) == 0 || len(log) > 4 || !strings.Contains(log[0], syscall.EMFILE.Error()) {
				p.t.Errorf("the log must name the error a few times: %q", log)
			}
		})
	})
}

func TestLightLossLeavesOutNothing(t *testing.T) {
	inPool(t, 8, func(p *pool) {
		p.setLoss(8, 0.02)
		p.stays("", 10*time.Minute)
	})
}

func TestHeavyLoss(t *testing.T) {
	inPool(t, 8, func(p *pool) {
		p.setLoss(1, 0.25)
		p.becomes("h0", 5*time.Minute)

		out := 0
		const looks = 1200
		for range looks {
			time.Sleep(time.Second)
			if p.OutOfReach().Has("H0") {
				out++
			}
		}
		if out < looks/3 {
			p.t.Errorf("the host was out of reach for %d of %d s", out, looks)
		}
	})
}

func TestLog(t *testing.T) {
	inPool(t, 2, func(p *pool) {
		const flaps = 60
		for range flaps {
			p.setLoss(1, 1)
			p.becomes("h0", learnTime)
			p.setLoss(1, 0)
			p.becomes("", forgetTime)
		}
		time.Sleep(2 * maxLogInterval)

		log := p.log.get()
		if len(log) < 2 || len(log) > flaps/4 {
			p.t.Fatalf("%d lines for %d flaps", len(log), flaps)
		}
		if !strings.Contains(log[0], "count=1 hosts=h0") || !strings.Contains(log[len(log)-1], "no host is out of reach") {
			p.t.Errorf("the log must name the host, and end with its return: %q", log)
		}
	})
}

// TestLargeCut cuts off a third of the hosts. With -v it prints the times for contrib/bench/studies.md.
func TestLargeCut(t *testing.T) {
	type size struct {
		hosts         int
		learn, forget time.Duration
	}
	small := []size{{1000, time.Minute, 20 * time.Second}}

	for _, tc := range testsize.Pick(small, small, append(small, size{5000, 4 * time.Minute, 90 * time.Second})) {
		inPool(t, tc.hosts, func(p *pool) {
			until := func(out int, limit time.Duration) time.Duration {
				began := time.Now()
				for len(p.OutOfReach().Names()) != out {
					if time.Since(began) > limit {
						p.t.Fatalf("%d of %d hosts are out of reach after %v, want %d", len(p.OutOfReach().Names()), tc.hosts, limit, out)
					}
					time.Sleep(pollInterval)
				}
				return time.Since(began)
			}

			p.setLoss(tc.hosts/3, 1)
			learned := until(tc.hosts/3, tc.learn)
			time.Sleep(2 * time.Minute)

			p.setLoss(tc.hosts/3, 0)
			p.t.Logf("%d hosts: learned after %v, forgotten after %v", tc.hosts, learned, until(0, tc.forget))
		})
	}
}
