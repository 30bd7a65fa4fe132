package gossip

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"time"

	"muster/catalog/pkg/owndelay/delaytest"
	"muster/contrib/testkit/memnet"
)

func three(network *memoryNet) []Config {
	return []Config{network.agent("s1", server, defaultTiming), network.agent("c1", defaultTiming), network.agent("c2", defaultTiming)}
}

func TestReach(t *testing.T) {
	for _, tc := range []struct {
		name        string
		dead, noUDP bool
	}{
		{name: "alive"}, {name: "dead", dead: true}, {name: "alive without UDP", noUDP: true}, {name: "dead without UDP", dead: true, noUDP: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, network *memoryNet) {
				pools := form(t, three(network)...)
				name, target := "c2", pools[2]
				if network.mute.Store(tc.noUDP); tc.dead {
					stop(t, target)
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if reached, reported := pools[0].AskWitness(ctx, "c1", name, tc.noUDP); !reported || reached == tc.dead {
					t.Errorf("the witness reported %v, and reached it %v", reported, reached)
				}
				if reached := pools[0].Reach(ctx, name); reached == tc.dead {
					t.Errorf("reached %v", reached)
				}
			})
		})
	}
}

// The witness runs a fifth of the time or less. It must still report within the 1.5 s for which the leader waits.
func TestAStarvedWitnessReportsInTime(t *testing.T) {
	const ms = time.Millisecond

	for _, row := range []struct {
		name    string
		stall   time.Duration // before each 100 ms of running time
		silence time.Duration // of the member, from the request on
		reached bool
	}{
		{name: "a live member", stall: 400 * ms, reached: true},
		{name: "a member whose answer comes after the usual time", stall: 400 * ms, silence: 2 * witnessTime, reached: true},
		{name: "the limit passes during a stall", stall: 1300 * ms, silence: 1150 * ms, reached: true},
		{name: "a dead member", stall: 400 * ms, silence: time.Hour},
		{name: "a dead member, and a long stall", stall: 1300 * ms, silence: time.Hour},
	} {
		t.Run(row.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, network *memoryNet) {
				witness := delaytest.Start(t)
				configs := three(network)
				configs[1].OwnDelay = witness.Meter
				pools := form(t, configs...)

				witness.Stop()
				time.Sleep(time.Second)

				member := pools[2].Addr().Addr()
				answersFrom := time.Now().Add(row.silence)
				network.network.SetFaults(memnet.Faults{Blocks: func(_ string, from, _ netip.AddrPort) bool {
					return from.Addr() == member && time.Now().Before(answersFrom)
				}})

				ctx, cancel := context.WithTimeout(t.Context(), 1500*ms)
				var starving sync.WaitGroup
				defer starving.Wait()
				defer cancel()

				starving.Go(func() {
					for ctx.Err() == nil {
						witness.Stall(row.stall)
						time.Sleep(100 * ms)
					}
				})

				reached, reported := pools[0].AskWitness(ctx, "c1", "c2", false)
				if !reported || reached != row.reached {
					t.Errorf("reported %t and reached %t, want a report with %t", reported, reached, row.reached)
				}
			})
		})
	}
}

// An agent at the address of a dead member does not answer for it.
func TestReachAddressOfAnother(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, three(network)...)
		stop(t, pools[2])
		join(t, start(t, network.agent("new", defaultTiming, func(c *Config) { c.Bind = pools[2].Addr() })), pools[0])
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if pools[0].Reach(ctx, "c2") {
			t.Error("reached a dead member")
		}
	})
}

// A live member refutes its failure, also if the message does not reach it.
func TestWrongFailureIsRefuted(t *testing.T) {
	for _, hears := range []bool{true, false} {
		inVirtualTime(t, func(t *testing.T, network *memoryNet) {
			pools := form(t, three(network)...)
			before := byName(pools[0])["c1"]
			if hears {
				pools[0].DeclareFailed("c1", before.Run)
			} else {
				pools[0].members.applyFailure(departure{Name: "c1", ID: before.ID, Run: before.Run, Failed: true})
			}
			for _, p := range pools {
				await(t, p, "c1 to be alive again", func(all map[string]Member) bool {
					return all["c1"].Status == Alive && all["c1"].Run > before.Run && !all["c1"].Declared
				})
			}
		})
	}
}

// recordFailures records each time that a pool declares a member failed. The returned function stops it and returns the
// list.
func recordFailures(pools []*Pool) func() []string {
	var mu sync.Mutex
	var failed []string
	stop := make(chan struct{})
	var work sync.WaitGroup
	for _, p := range pools {
		work.Go(func() {
			last := map[string]Status{}
			for {
				changed := p.Changed()
				for _, m := range p.Members() {
					if m.Status == Failed && last[m.Name] != Failed {
						mu.Lock()
						failed = append(failed, fmt.Sprintf("%s by %s", m.Name, p.cfg.Name))
						mu.Unlock()
					}
					last[m.Name] = m.Status
				}
				select {
				case <-changed:
				case <-stop:
					return
				}
			}
		})
	}
	return func() []string {
		close(stop)
		work.Wait()
		return failed
	}
}

func TestGossipDecidesWhetherAnOldMemberIsReached(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("s1", server), network.agent("old", func(c *Config) { c.Level = 0 }))

		ended, cancel := context.WithCancel(t.Context())
		cancel() // no ping can be answered in time
		if !pools[0].Reach(ended, "old") {
			t.Error("the live member is not reached")
		}

		stop(t, pools[1])
		awaitStatus(t, pools[0], "old", Failed)
		if pools[0].Reach(ended, "old") {
			t.Error("the dead member is reached")
		}
	})
}

// All members learn of a verdict at once.
func TestDeclareFailed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, three(network)...)
		others := pools[:2]
		stop(t, pools[2])

		began := time.Now()
		pools[0].DeclareFailed("c2", byName(pools[0])["c2"].Run)
		for _, p := range others {
			awaitStatus(t, p, "c2", Failed)
			if !byName(p)["c2"].Declared {
				t.Errorf("%s got no failure message", p.cfg.Name)
			}
		}
		if took := time.Since(began); took > time.Second/2 {
			t.Errorf("all knew after %v", took)
		}

		join(t, start(t, network.agent("c2", defaultTiming, func(c *Config) { c.Bind = pools[2].Addr() })), pools[0])
		for _, p := range others {
			awaitStatus(t, p, "c2", Alive)
		}
	})
}
