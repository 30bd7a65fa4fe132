//go:build long

package gossip

import (
	"math"
	"testing"
	"time"

	"muster/catalog/pkg/wait"
)

// TestLongSimulationWithPreviousRelease mixes in agents with the timing of level 3, as during a rolling upgrade.
func TestLongSimulationWithPreviousRelease(t *testing.T) {
	for name, previous := range map[string]func(int) bool{
		"every other agent": func(i int) bool { return i%2 == 0 },
		"all clients":       func(i int) bool { return i >= simulatedServers },
		"all agents":        func(int) bool { return true }, // the baseline
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 100, func(t *testing.T, i int, cfg Config) *Pool {
				if previous(i) {
					return startPrevious(t, cfg)
				}
				return start(t, cfg)
			})
		})
	}
}

// startPrevious starts an agent with the timing of level 3. That release gossips every 5 s. After a change it sends
// pings every 50 ms, until the broadcast has been sent often enough.
func startPrevious(t *testing.T, cfg Config) *Pool {
	cfg.Timing = Timing{
		ProbeInterval: 2 * time.Second, ProbeTimeout: 500 * time.Millisecond, SuspicionMult: 2,
		GossipInterval: 5 * time.Second, RetransmitMult: 10,
	}
	p := newPool(t, cfg)
	p.self.Announces = false
	p.push = nil // turns the pool's own immediate pings off
	p.launch(func() {
		for changed := p.Changed(); wait.SleepOrWake(p.ctx, time.Hour, changed) == nil; {
			changed = p.Changed()
			size := p.members.countPeers()
			for range 2 + cfg.Timing.RetransmitMult*int(math.Ceil(math.Log10(float64(size+2))))/3 {
				targets := p.members.sample(3, nil)
				for _, m := range targets {
					p.launch(func() { p.ping(m) })
				}
				_ = wait.Sleep(p.ctx, 50*time.Millisecond)
			}
		}
	})
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	return p
}
