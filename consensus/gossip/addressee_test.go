package gossip

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"muster/contrib/testkit/memnet"
)

// These are options of a test agent.
func client(*Config)          {}
func enrolled(c *Config)      { c.Enrolled = true }
func withRetryJoin(c *Config) { c.RetryJoin = true }

func inWAN(c *Config) {
	server(c)
	c.WAN = true
}

// heirOf gives an agent the address of a stopped one. It also gets its name, as when a cloud names hosts after their address.
func heirOf(p *Pool) func(*Config) {
	return func(c *Config) {
		c.Name = strings.TrimSuffix(p.cfg.Name, ".dc1")
		c.ID = "heir-of-" + c.Name
		c.Bind = p.Addr()
	}
}

type options []func(*Config)

// with returns the default timing, the options, and some more.
func (o options) with(more ...func(*Config)) options {
	return slices.Concat(options{defaultTiming}, o, more)
}

func wantMembers(t *testing.T, p *Pool, want ...string) {
	t.Helper()
	if got := slices.Sorted(maps.Keys(byName(p))); !slices.Equal(got, want) {
		t.Errorf("%s knows %q, want %q", p.cfg.Name, got, want)
	}
}

// keepJoining runs JoinForever in the background, and returns a channel for its result.
func keepJoining(t *testing.T, p *Pool, at netip.AddrPort, interval time.Duration, limit int) <-chan error {
	result := make(chan error, 1)
	go func() {
		result <- p.JoinForever(t.Context(), func() []string { return []string{at.String()} }, interval, limit)
	}()
	return result
}

func TestAReusedAddressMergesNoPools(t *testing.T) {
	delays := map[string]time.Duration{
		"still alive": 0, "suspect": 2 * time.Second, "dead, but still gossiped to": 15 * time.Second, "long dead": 5 * time.Minute,
	}
	pools := map[string]struct{ dead, others options }{
		"a client":          {options{client}, options{server}},
		"a server":          {options{server}, options{server}},
		"a server with key": {options{server, withKeys(make([]byte, 32))}, options{server, withKeys(make([]byte, 32))}},
		"a WAN member":      {options{inWAN}, options{inWAN}},
	}

	for state, delay := range delays {
		for role, test := range pools {
			t.Run(role+" is "+state, func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T, network *memoryNet) {
					prod := form(t, network.agent("p1", test.others.with()...), network.agent("p2", test.others.with()...),
						network.agent("old", test.dead.with()...))
					dead := prod[2]
					staging := start(t, network.agent("s1", test.others.with()...))

					stop(t, dead)
					time.Sleep(delay)
					join(t, start(t, network.agent("", test.dead.with(heirOf(dead), withRetryJoin)...)), staging)

					for second := range 120 {
						prod[0].Reconnect(dead.cfg.Name)
						prod[0].Ping(dead.cfg.Name, dead.Addr())
						if err := prod[1].SetTags(map[string]string{"news": fmt.Sprint(second)}); err != nil {
							t.Fatal(err)
						}
						time.Sleep(time.Second)
					}

					wantMembers(t, staging, dead.cfg.Name, staging.cfg.Name)
					wantMembers(t, prod[0], dead.cfg.Name, prod[0].cfg.Name, prod[1].cfg.Name)
					if m := byName(prod[0])[dead.cfg.Name]; m.Status != Failed {
						t.Errorf("the dead member is %s", m.Status)
					}
				})
			})
		}
	}
}

func TestASavedAddressMergesNoPools(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		dir := withDir(t.TempDir())
		prod := form(t, network.agent("s1", server, dir), network.agent("old"))
		stop(t, prod[0])
		stop(t, prod[1])

		heir := start(t, network.agent("", heirOf(prod[1]), withRetryJoin))
		start(t, network.agent("s1", server, dir))

		time.Sleep(time.Minute)
		wantMembers(t, heir, "old")
	})
}

func TestMembersThatSwapAddressesFindEachOther(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
		member := func(i int, change ...func(*Config)) Config {
			return network.agent(fmt.Sprint("s", i), append(change, server, withDir(dirs[i]))...)
		}
		before := form(t, member(0), member(1), member(2))
		for _, p := range before {
			stop(t, p)
		}

		var after []*Pool
		for i := range before {
			after = append(after, start(t, member(i, func(c *Config) { c.Bind = before[(i+1)%3].Addr() })))
		}
		for _, p := range after {
			await(t, p, "all to be alive", func(members map[string]Member) bool { return all(members, Alive) })
		}
	})
}

func TestWhoTakesALostMembersPlace(t *testing.T) {
	meetsA := func(role func(*Config)) func(*testing.T, *memoryNet, *Pool) {
		return func(t *testing.T, network *memoryNet, heir *Pool) {
			join(t, start(t, network.agent("new", role)), heir)
		}
	}
	empty := func(c *Config) { c.HasRaftState = func() bool { return false } }
	joinsItself := func(t *testing.T, _ *memoryNet, heir *Pool) { keepJoining(t, heir, heir.Addr(), time.Second, 0) }

	for _, test := range []struct {
		name       string
		lost, heir options
		then       func(*testing.T, *memoryNet, *Pool)
		want       bool
	}{
		{name: "a server", lost: options{server}, heir: options{server}, want: true},
		{name: "a client", lost: options{client}, heir: options{client}, want: true},
		{name: "a server that a client has joined", lost: options{server}, heir: options{server}, then: meetsA(client), want: true},
		{name: "a server that joins itself", lost: options{server}, heir: options{server, withRetryJoin}, then: joinsItself, want: true},
		{name: "one of two empty servers", lost: options{server}, heir: options{server, empty}, then: meetsA(server), want: true},

		{name: "no server at a client's address", lost: options{client}, heir: options{server}},
		{name: "no client at a server's address", lost: options{server}, heir: options{client}},
		{name: "no server that has met another", lost: options{server}, heir: options{server}, then: meetsA(server)},
		{name: "no enrolled server", lost: options{server}, heir: options{server, enrolled}},
		{name: "no server with retry_join", lost: options{server}, heir: options{server, withRetryJoin}},
		{name: "nobody in the WAN pool", lost: options{inWAN}, heir: options{inWAN}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, network *memoryNet) {
				lost := network.agent("old", test.lost.with()...)
				pools := form(t, network.agent("s1", defaultTiming, server, func(c *Config) { c.WAN = lost.WAN }), lost)
				stop(t, pools[1])
				time.Sleep(time.Minute)

				heir := start(t, network.agent("", test.heir.with(heirOf(pools[1]))...))
				if test.then != nil {
					test.then(t, network, heir)
				}
				time.Sleep(2 * time.Minute)

				if m := byName(pools[0])[heir.cfg.Name]; (m.Status == Alive) != test.want {
					t.Errorf("s1 lists the agent %s as %s", m.ID, m.Status)
				}
			})
		})
	}
}

func TestAServerWithAPastTakesNobodysPlace(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		dir := withDir(t.TempDir())
		staging := form(t, network.agent("only", server, dir), network.agent("c1"))
		stop(t, staging[0])
		stop(t, staging[1])

		prod := form(t, network.agent("s1", server), network.agent("old", server))
		stop(t, prod[1])
		moved := start(t, network.agent("only", server, dir, func(c *Config) { c.Bind = prod[1].Addr() }))

		time.Sleep(time.Minute)
		wantMembers(t, moved, "c1", "only")
	})
}

// The first call tells the heir of a server, so it awaits no further one. But the callers still name its predecessor.
func TestAnHeirGoesOnAnsweringForItsPredecessor(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		heir := start(t, network.agent("heir", server))
		labelOfServer := func(id string) label { return labelOf(Member{ID: id, Server: true, readsLabels: true}) }

		first := heir.takesPlaceOf(labelOfServer("lost"))
		join(t, start(t, network.agent("s2", server)), heir)
		awaitStatus(t, heir, "s2", Alive)

		again := heir.takesPlaceOf(labelOfServer("lost"))
		other := heir.takesPlaceOf(labelOfServer("other"))
		if !first || !again || other {
			t.Errorf("it accepts the first call: %t, the second: %t, and one for another member: %t", first, again, other)
		}
	})
}

func TestAClientFollowsAnAddressOnlyWithoutAServer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("s1", defaultTiming, server), network.agent("s2", defaultTiming, server),
			network.agent("c", defaultTiming))
		stop(t, pools[0])
		heir := start(t, network.agent("", defaultTiming, server, enrolled, heirOf(pools[0])))

		time.Sleep(2 * time.Minute)
		wantMembers(t, heir, "s1")

		stop(t, pools[1])
		time.Sleep(2 * time.Minute)
		wantMembers(t, heir, "c", "s1", "s2")
	})
}

// The client hears of its last server only through another client.
func TestAClientWithAServerOutOfReachFollowsNobody(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("s1", server), network.agent("s2", server), network.agent("c1"), network.agent("c2"))
		s2, c1 := pools[1].Addr().Addr(), pools[2].Addr().Addr()
		network.network.SetFaults(memnet.Faults{Blocks: func(_ string, from, to netip.AddrPort) bool {
			return from.Addr() == c1 && to.Addr() == s2
		}})

		stop(t, pools[0])
		heir := start(t, network.agent("", server, enrolled, heirOf(pools[0])))

		time.Sleep(time.Minute)
		wantMembers(t, heir, "s1")
	})
}

func TestWhomRetryJoinReachesAfterARestart(t *testing.T) {
	for _, test := range []struct {
		name         string
		agent        options
		serverIsGone bool
		wantStranger bool
	}{
		{name: "a client stays with its server", agent: options{client}},
		{name: "an enrolled server stays with its peer", agent: options{server, enrolled}},
		{name: "a plain server looks for new peers", agent: options{server}, wantStranger: true},
		{name: "a client without a server moves on", agent: options{client}, serverIsGone: true, wantStranger: true},
		{name: "an enrolled server without a peer moves on", agent: options{server, enrolled}, serverIsGone: true, wantStranger: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, network *memoryNet) {
				agent := test.agent.with(withDir(t.TempDir()), withRetryJoin)
				own := form(t, network.agent("s1", defaultTiming, server), network.agent("a", agent...))
				stop(t, own[1])
				if test.serverIsGone {
					stop(t, own[0])
				}

				stranger := start(t, network.agent("x", defaultTiming, server))
				restarted := start(t, network.agent("a", append(agent, func(c *Config) { c.Bind = own[1].Addr() })...))
				keepJoining(t, restarted, stranger.Addr(), time.Hour, 1) // neither setting may keep it from moving on
				time.Sleep(15 * time.Second)

				if _, met := stranger.Member("a"); met != test.wantStranger {
					t.Errorf("it has met the stranger: %t, and its join reports %v", met, restarted.JoinError())
				}
			})
		})
	}
}

func TestRetryJoinReachesAnyAgentThatKnowsAServer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("s1", server, enrolled), network.agent("s2", server), network.agent("c1"))
		if err := <-keepJoining(t, pools[0], pools[2].Addr(), time.Second, 1); err != nil {
			t.Errorf("the join of its own client fails: %v", err)
		}

		stranger := start(t, network.agent("x", server))
		err := <-keepJoining(t, pools[0], stranger.Addr(), time.Second, 1)
		if err == nil || !strings.Contains(err.Error(), "another cluster") {
			t.Errorf("the join of a stranger gives %v, want an error that says why", err)
		}
	})
}

// The only peer that s1 still has is unknown to s3, which has moved and forgotten them both.
func TestRetryJoinReachesAFailedServerThatHasMoved(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("s1", server, enrolled), network.agent("s2", server), network.agent("s3", server))
		stop(t, pools[2])
		awaitStatus(t, pools[0], "s3", Failed)

		moved := start(t, network.agent("s3", server, enrolled))
		if err := <-keepJoining(t, pools[0], moved.Addr(), time.Second, 1); err != nil {
			t.Error(err)
		}
	})
}

func TestJoinMembersReachesOnlyTheMember(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		lan := form(t, network.agent("s1", server), network.agent("s2", server))
		s1 := start(t, network.agent("s1", inWAN))

		for name, want := range map[string]int{"s2": 1, "stranger": 0} {
			m, _ := lan[0].Member("s2")
			at := start(t, network.agent(name, inWAN)).Addr()
			m.Addr = at.Addr()
			m.Port = at.Port()

			if got, err := s1.JoinMembers(t.Context(), []Member{m}); got != want {
				t.Errorf("with %s at the address, %d have answered: %v", name, got, err)
			}
		}
	})
}

// withoutLabels is the metadata of a server of 0.10.0, whose memberlist drops whatever has a label.
type withoutLabels struct{ *delegate }

func (d withoutLabels) NodeMeta(int) []byte {
	m := d.selfMeta()
	m.ReadsLabels = false
	data, _ := m.encode() // the pool has encoded the same before
	return data
}

func TestAMemberThatReadsNoLabelsGetsNone(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		old := newPool(t, network.agent("old", defaultTiming, server))
		c := old.memberlistConfig(old.transport)
		c.Transport = old.transport
		c.Delegate = withoutLabels{&delegate{old}}
		list, err := memberlist.Create(c)
		if err != nil {
			t.Fatal(err)
		}
		defer list.Shutdown()

		upgraded := start(t, network.agent("new", defaultTiming, server, enrolled))
		join(t, upgraded, old)

		if !upgraded.Ping("old", old.Addr()) {
			t.Error("it gets no ping")
		}
		if err := <-keepJoining(t, upgraded, old.Addr(), time.Second, 1); err != nil {
			t.Errorf("retry_join does not reach it: %v", err)
		}
	})
}

func TestMalformedLabelsAreRefused(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		p := start(t, network.agent("s1", server))
		caller := start(t, network.agent("c1"))

		for _, l := range []label{"s", "s1234", "s" + label(p.mark) + "0"} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			if _, err := caller.join(ctx, []string{p.Addr().String()}, l); err == nil {
				t.Errorf("the label %q is accepted", l)
			}
			cancel()
		}
	})
}

func TestAnIDIsKnownAsLongAsAMemberHasIt(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("s1", server, func(c *Config) { c.ReconnectTimeout = time.Hour }), network.agent("c1"))
		s1 := pools[0]
		want := func(when, id string, known bool) {
			t.Helper()
			if s1.Knows(id) != known {
				t.Errorf("%s, the ID %s is known: %t", when, id, !known)
			}
		}

		stop(t, pools[1])
		awaitStatus(t, s1, "c1", Failed)
		want("after a failure", "id-of-c1", true)

		heir := start(t, network.agent("", heirOf(pools[1])))
		join(t, heir, s1)
		awaitStatus(t, s1, "c1", Alive)
		want("after another agent has taken the name", "id-of-c1", false)

		stop(t, heir)
		time.Sleep(2 * time.Hour)
		want("after the member is forgotten", "heir-of-c1", false)
	})
}

func TestServerAtPrefersTheLatestHolder(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("c1"), network.agent("first", server))
		rpc := netip.AddrPortFrom(pools[1].Addr().Addr(), 8300)
		want := func(datacenter, name string) {
			t.Helper()
			if m, _ := pools[0].ServerAt(datacenter, rpc); m.Name != name {
				t.Errorf("the server of %s is %q, want %q", datacenter, m.Name, name)
			}
		}

		stop(t, pools[1])
		awaitStatus(t, pools[0], "first", Failed)
		want("DC1", "first")
		want("dc2", "")

		second := start(t, network.agent("second", server, func(c *Config) { c.Bind = pools[1].Addr() }))
		join(t, second, pools[0])
		awaitStatus(t, pools[0], "second", Alive)
		want("dc1", "second")

		stop(t, second)
		awaitStatus(t, pools[0], "second", Failed)
		want("dc1", "second")
	})
}
