package gossip

import (
	"math/rand/v2"

	"muster/catalog/pkg/wait"
)

// pushSoon makes pushLoop send the queued broadcasts without waiting for the gossip timer. It never blocks.
func (p *Pool) pushSoon() { signal(p.push) }

// pushLoop pings a few members when a broadcast is queued. Pings carry broadcasts, so a change crosses the pool in a few
// round trips instead of one gossip interval per hop. memberlist's own gossip reaches the members that this misses.
func (p *Pool) pushLoop() {
	for {
		select {
		case <-p.ctx.Done():
			return
		case <-p.push:
		}
		// With twice the usual fanout, one round misses about one member in 400.
		targets, _ := p.members.sample(2 * p.cfg.Timing.GossipNodes)
		for _, m := range targets {
			p.launch(func() { p.ping(m) })
		}
		if wait.Sleep(p.ctx, p.cfg.Timing.GossipInterval) != nil {
			return
		}
	}
}

// sample returns up to n random members of alivePeers, and the number of all of them. It does not copy the whole table.
func (b *memberTable) sample(n int) (chosen []Member, of int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	picked := make([]*entry, 0, n)
	for _, e := range b.byName {
		if !e.alive || e.Remembered || e.Name == b.self {
			continue
		}
		if of++; len(picked) < n {
			picked = append(picked, e)
		} else if i := rand.IntN(of); i < n {
			picked[i] = e
		}
	}
	for _, e := range picked {
		chosen = append(chosen, e.Member)
	}
	return chosen, of
}
