package gossip

import (
	"math/rand/v2"

	"muster/catalog/pkg/wait"
)

// hurry has news told at once that memberlist was just given.
func (p *Pool) hurry() { notify(p.news) }

// haste pings a few members when a broadcast is queued. Pings carry broadcasts, so a change crosses the pool in a few
// round trips instead of one gossip interval per hop. memberlist's own gossip reaches the members that this misses.
func (p *Pool) haste() {
	for {
		select {
		case <-p.ctx.Done():
			return
		case <-p.news:
		}
		// With twice the usual fanout, one round misses about one member in 400.
		targets, _ := p.book.some(2 * p.cfg.Timing.GossipNodes)
		for _, m := range targets {
			p.launch(func() { p.reaches(m) })
		}
		if wait.Sleep(p.ctx, p.cfg.Timing.GossipInterval) != nil {
			return
		}
	}
}

// some returns up to n living members that were heard in this run, at random, and how many there are. It is others for large pools.
func (b *book) some(n int) (chosen []Member, of int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	picked := make([]*entry, 0, n)
	for _, e := range b.members {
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
