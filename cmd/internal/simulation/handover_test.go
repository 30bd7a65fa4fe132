package simulation

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"muster/cmd/internal/simulation/plan"
)

// lossyHandover lets the leader hand over while its link loses packets, and a program writes keys through it.
//
// The leader first loses the requests of the election, and then its followers' replies. TCP repeats those late, so a
// heartbeat is mostly the first that it hears of its successor. Random loss gives that order in few handovers.
func (c *cluster) lossyHandover(plan.Step) bool {
	old := c.answering("leader")
	followers := c.named("followers")
	if old == nil || len(followers) < 2 || !c.audited {
		return false
	}

	// A consistent read would make the successor send its first heartbeat at once, while requests are still lost.
	c.stopWorkload()
	defer c.startWorkload()

	requests := dropRule{from: addrsOf(followers), to: addrsOf([]*host{old}), port: 8300}
	replies := dropRule{from: requests.from, to: requests.to, fromPort: 8300}
	lose := func(rules ...dropRule) {
		c.drops = rules
		c.applyFaults()
	}

	var calls sync.WaitGroup
	lose(requests)
	calls.Go(func() { old.call("POST", "/v1/operator/raft/transfer-leader", "") })
	awaitLeaderAmong(followers)

	lose(requests, replies)
	folder := fmt.Sprint("/v1/kv/handover", c.unique(), "/")
	for n := range 3 {
		calls.Go(func() { old.call("PUT", fmt.Sprint(folder, n), "x") })
		time.Sleep(20 * time.Millisecond)
	}

	lose(replies)
	time.Sleep(400 * time.Millisecond)
	c.repairNetwork(plan.Step{})
	c.world.Election()
	calls.Wait()

	c.await("a handover leaves all servers with the same keys", 10*time.Second, func() error {
		want := followers[0].call("GET", folder+"?recurse&consistent", "")
		if got := old.call("GET", folder+"?recurse&stale", ""); got != want {
			return fmt.Errorf("%s: %s", old.Label, difference(got, want))
		}
		return nil
	})

	old.insist("DELETE", folder+"?recurse", "")
	return true
}

// awaitLeaderAmong returns as soon as one of the servers leads. A handover may fail, so it waits for a second at most.
func awaitLeaderAmong(servers []*host) {
	leads := func(h *host) bool {
		leader, err := decode[string](h.call("GET", "/v1/status/leader", ""))
		return err == nil && leader == h.Address+":8300"
	}

	deadline := time.Now().Add(time.Second)
	for !slices.ContainsFunc(servers, leads) && time.Now().Before(deadline) {
		time.Sleep(2 * time.Millisecond)
	}
}
