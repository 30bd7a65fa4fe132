package gossip

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// The name in the retry_join of s1 leads nowhere for a while, and then to the server of another pool.
func TestLateAnswerToJoin(t *testing.T) {
	for _, tc := range []struct {
		name        string
		peer        Status // of the other server that s1 knows; empty for none
		leader      bool
		losesLeader bool
		wantJoined  bool
	}{
		{name: "a server among its peers stays apart", peer: Alive, leader: true},
		{name: "a server whose peer has retired stays apart", peer: Left, leader: true},
		{name: "a server that loses its leader later stays apart", peer: Alive, leader: true, losesLeader: true},
		{name: "a rebuilt server that leads alone joins", leader: true, wantJoined: true},
		{name: "a server that has had no leader joins", peer: Alive, wantJoined: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, network *memoryNet) {
				var leader atomic.Bool
				leader.Store(tc.leader)

				s1 := start(t, network.agent("s1", server, func(c *Config) { c.HasLeader = leader.Load }))
				s2 := start(t, network.agent("s2", server))
				if tc.peer != "" {
					join(t, s2, s1)
				}
				if tc.peer == Left {
					retire(t, s2, s1)
				}

				pointNameAt := joinByStaleName(t, s1, "127.0.0.1:1")
				if tc.losesLeader {
					leader.Store(false)
					time.Sleep(time.Minute)
				}
				pointNameAt(start(t, network.agent("stranger", server)))

				if _, joined := byName(s1)["stranger"]; joined != tc.wantJoined {
					t.Errorf("joined the stranger: %t, want %t", joined, tc.wantJoined)
				}

				err := s1.JoinError()
				if tc.wantJoined && err != nil {
					t.Errorf("the join reports %v, want no error", err)
				}
				if !tc.wantJoined && !strings.Contains(fmt.Sprint(err), "run `muster join ") {
					t.Errorf("the join reports %v, want the remedy", err)
				}
			})
		})
	}
}

// The join of a settled server ends when its name is corrected, or its first address answers after all.
func TestSettledServerEndsItsJoin(t *testing.T) {
	for _, target := range []string{"s1", "s2", "late"} {
		t.Run(target, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, network *memoryNet) {
				pools := form(t, network.agent("s1", server, led), network.agent("s2", server))

				late, err := New(network.agent("late", server))
				if err != nil {
					t.Fatal(err)
				}
				defer stop(t, late)

				pointNameAt := joinByStaleName(t, pools[0], late.Addr().String())
				if target == "late" {
					if err := late.Start(); err != nil {
						t.Fatal(err)
					}
				}
				pointNameAt(map[string]*Pool{"s1": pools[0], "s2": pools[1], "late": late}[target])

				if err := pools[0].JoinError(); err != nil {
					t.Errorf("the join reports %v, want no error", err)
				}
				awaitStatus(t, pools[0], target, Alive)
			})
		})
	}
}

// The name in the retry_join of a settled server gets the address of a server that it does not know.
func TestSettledServerWithNewAddress(t *testing.T) {
	const limit = 90 // attempts; the name changes after about 60

	for _, tc := range []struct {
		name       string
		listed     []string
		vanishes   bool // the name has no address again after three minutes
		wantJoined bool
	}{
		{name: "beside a member, it is joined", listed: []string{"s2", "new"}, wantJoined: true},
		{name: "alone, it is refused past the limit of attempts", listed: []string{"new"}},
		{name: "a failed lookup after the refusal does not end the join", listed: []string{"new"}, vanishes: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, network *memoryNet) {
				pools := form(t, network.agent("s1", server, led), network.agent("s2", server))
				others := map[string]*Pool{"s2": pools[1], "new": start(t, network.agent("new", server))}

				var listed []string
				for _, name := range tc.listed {
					listed = append(listed, others[name].Addr().String())
				}

				began := time.Now()
				addrs := func() []string {
					if time.Since(began) < time.Minute {
						return nil
					}
					if tc.vanishes && time.Since(began) > 3*time.Minute {
						return nil
					}
					return listed
				}

				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				defer cancel()

				if err := pools[0].JoinForever(ctx, addrs, time.Second, limit); err != nil && ctx.Err() == nil {
					t.Errorf("the join gives up: %v", err)
				}
				if _, joined := byName(pools[0])["new"]; joined != tc.wantJoined {
					t.Errorf("joined the new server: %t, want %t", joined, tc.wantJoined)
				}
			})
		})
	}
}

// The name leads to an address that its member does not advertise. The operator follows the advice in the error.
func TestJoinByHandEndsRefusal(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		advertised := netip.MustParseAddrPort("10.9.0.1:8301")
		listed := netip.MustParseAddrPort("10.9.0.2:8301")
		behindNAT := func(c *Config) { c.Bind, c.Advertise = listed, advertised }

		s1 := form(t, network.agent("s1", server, led), network.agent("s2", server))[0]
		start(t, network.agent("s3", server, behindNAT))

		guard := &joinGuard{pool: s1, settled: true}
		addrs := []string{listed.String()}
		if _, err := guard.join(t.Context(), addrs); !errors.Is(err, errNewAddress) {
			t.Fatalf("the attempt reports %v, want a refusal", err)
		}

		if _, err := s1.Join(t.Context(), addrs); err != nil {
			t.Fatal(err)
		}
		if _, err := guard.join(t.Context(), addrs); err != nil {
			t.Errorf("the next attempt reports %v, want no error", err)
		}
	})
}

// led gives an agent's cluster a leader.
func led(c *Config) { c.HasLeader = func() bool { return true } }

// retire lets p leave and stop, and waits until its peer knows that.
func retire(t *testing.T, p, peer *Pool) {
	t.Helper()

	if err := p.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	stop(t, p)
	awaitStatus(t, peer, p.cfg.Name, Left)
}

// joinByStaleName lets p try for a minute to join a name with a silent address. The function that it returns gives the
// name to an agent, and waits for further attempts.
func joinByStaleName(t *testing.T, p *Pool, silent string) (pointNameAt func(*Pool)) {
	t.Helper()

	var addr atomic.Pointer[string]
	addr.Store(&silent)

	go func() {
		_ = p.JoinForever(t.Context(), func() []string { return []string{*addr.Load()} }, time.Second, 0) // JoinError has it
	}()

	time.Sleep(time.Minute)
	if p.JoinError() == nil {
		t.Error("no error says that the name is stale")
	}

	return func(target *Pool) {
		addr.Store(new(target.Addr().String()))
		time.Sleep(time.Minute)
	}
}
