package gossip

import (
	"context"
	"sync/atomic"
	"testing"
	"time"
)

// The name in the retry_join of s1 leads nowhere for a while, and then only to a new server.
func TestServerFollowsItsNameToANewAddress(t *testing.T) {
	for name, peer := range map[string]Status{"among its peers": Alive, "after its peer has retired": Left} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, network *memoryNet) {
				pools := form(t, network.agent("s1", server, led), network.agent("s2", server))
				if peer == Left {
					retire(t, pools[1], pools[0])
				}

				pointNameAt := joinByStaleName(t, pools[0], "127.0.0.1:1")
				pointNameAt(start(t, network.agent("new", server)))

				if err := pools[0].JoinError(); err != nil {
					t.Fatalf("the join reports %v, want no error", err)
				}
				awaitStatus(t, pools[0], "new", Alive)
			})
		})
	}
}

func TestLimitEndsTheAttemptsAfterANameHasChanged(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		s1 := form(t, network.agent("s1", server, led), network.agent("s2", server))[0]

		attempts := 0
		addrs := func() []string {
			attempts++
			if attempts < 3 {
				return []string{"127.0.0.1:1"}
			}
			return []string{"127.0.0.1:2"}
		}

		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()

		if err := s1.JoinForever(ctx, addrs, time.Second, 5); err == nil || attempts != 5 {
			t.Errorf("the join ends with %v after %d attempts, want an error after 5", err, attempts)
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
