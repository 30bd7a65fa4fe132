package gossip

import (
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"time"

	"muster/catalog/pkg/wait"
)

const (
	tendEvery = 500 * time.Millisecond
	// settleAfter is how long members known from disk have to be heard of before they count as failed.
	settleAfter = 5 * time.Second
	firstRetry  = time.Second
	longRetry   = 30 * time.Second
	// calm is how long an agent leaves its book alone while nothing changes. Each look wakes the process.
	calm = 10 * time.Second
	// crowd is the number of living members among which each tries a failed one as
	// often as it would alone; more share the work.
	crowd = 16
)

// tend keeps the book in order, on disk too, and objects when this agent is said to have left.
func (p *Pool) tend() {
	started := time.Now()
	var saved uint64
	var last time.Time
	for wait.Sleep(p.ctx, tendEvery) == nil {
		changed := p.book.changes() // first, so that no change is missed
		now := time.Now()
		if now.Sub(started) >= settleAfter {
			p.book.giveUpOnRemembered()
		}
		p.book.reap(now)
		p.cfg.Metrics.Set(p.book.count())
		p.cfg.Metrics.Strain(p.Strain())
		if v := p.book.at(); v != saved && now.Sub(last) >= saveEvery {
			if err := p.save(); err != nil {
				p.report.seldom("save", slog.LevelError, "members cannot be kept on disk", "error", err)
			}
			saved, last = v, now
		}
		if now.Sub(started) >= settleAfter && p.book.at() == saved && wait.SleepOrWake(p.ctx, calm, changed) != nil {
			return
		}
	}
}

// reconnect looks for members known from before, and then for those that started again or failed, one at a time.
func (p *Pool) reconnect() {
	p.rejoin()
	for moved, vacated := 0, 0; p.idle(tendEvery / 2); {
		list := p.running()
		if list == nil || p.isLeaving() {
			continue
		}
		old := p.displaced.Load()
		var others []Member
		if old != nil {
			others = p.book.others()
		}
		switch {
		case old == nil:
			moved = 0
		case len(others) == 0:
		case p.cfg.WAN && vacated < maxVacated:
			vacated++
			if err := p.vacate(*old, others); err != nil {
				p.report.report(slog.LevelDebug, "the old address of this agent could not be taken back", "address", old.String(), "error", err)
			}
		case rand.IntN(1+moved/8) == 0:
			// Until the old address is found dead nobody takes the new one, and nobody tells us when.
			moved++
			m := others[rand.IntN(len(others))]
			p.displaced.Store(nil) // unless this one says otherwise
			if err := p.contact(list, netip.AddrPortFrom(m.Addr, m.Port)); err != nil {
				p.displaced.CompareAndSwap(nil, old)
			}
		}
		if m, due := p.book.due(time.Now(), rand.Float64); due {
			var why Mismatch
			if err := p.contact(list, netip.AddrPortFrom(m.Addr, m.Port)); err != nil {
				why = MismatchIn(err.Error())
			}
			p.book.mismatched(m.Name, why)
		}
	}
}

// idle waits until a member is due to be contacted, and at least for pause. It returns false when the pool is closed.
func (p *Pool) idle(pause time.Duration) bool {
	for err := wait.Sleep(p.ctx, pause); err == nil; err = p.ctx.Err() {
		changed := p.book.changes()
		next := p.book.quiet(time.Now())
		if next <= 0 || p.displaced.Load() != nil {
			return true
		}
		select {
		case <-p.ctx.Done():
		case <-time.After(next):
		case <-changed:
		case <-p.stirred:
		}
	}
	return false
}

// spacing is the time between tries to reach a failed member; draw is in [0, 1).
func spacing(tries, alive int, draw float64) time.Duration {
	base := min(firstRetry<<min(tries, 10), longRetry)
	return time.Duration(float64(base) * max(1, float64(alive)/crowd) * (0.5 + draw))
}

// greeters is how many of the living greet a member that started again. It may
// have been found by a probe while it knew nobody, and would not look for us.
const greeters = 3

// due returns a member to contact now: one that started again, or else a failed
// one, any of those whose time has come, and plans its next try. A client that has lost its last server
// also tries those that left: when they start again they know nobody.
func (b *book) due(now time.Time, draw func() float64) (Member, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	ready := 0
	alive, lost := b.living()
	var pick *entry
	for _, e := range b.members {
		switch {
		case e.alive && e.greet:
			if e.greet = false; draw()*float64(alive) < greeters {
				return e.Member, true
			}
		case !e.missed(lost), now.Before(e.next):
		case e.next.IsZero():
			e.next = now.Add(spacing(0, alive, draw()))
		default:
			if ready++; draw()*float64(ready) < 1 {
				pick = e
			}
		}
	}
	if pick == nil {
		return Member{}, false
	}
	pick.tries++
	pick.next = now.Add(spacing(pick.tries, alive, draw()))
	return pick.Member, true
}

// living counts the living members, and tells whether this agent is a client that has lost all servers.
func (b *book) living() (alive int, lost bool) {
	self := b.members[b.self]
	lost = self != nil && !self.Server
	for _, e := range b.members {
		if e.alive {
			alive++
			lost = lost && !e.Server
		}
	}
	return alive, lost
}

// missed reports whether a member is to be looked for.
func (e *entry) missed(lost bool) bool {
	return e.Status == Failed || lost && e.Status == Left && e.Server && !e.pruned
}

// quiet is how long due will have nobody to contact if nothing changes, as far as can be told.
func (b *book) quiet(now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, lost := b.living()
	wait := calm
	for _, e := range b.members {
		switch {
		case e.alive && e.greet:
			return 0
		case e.missed(lost):
			wait = min(wait, e.next.Sub(now)) // the zero time is long past
		}
	}
	return wait
}

// reap forgets members that are gone for longer than they are kept.
func (b *book) reap(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for name, e := range b.members {
		if e.alive || name == b.self || now.Sub(e.Since) < b.keep.of(e.Status == Left) {
			continue
		}
		delete(b.members, name)
		if b.holders[e.ID] == name {
			delete(b.holders, e.ID)
		}
		if !e.hidden() {
			b.report.report(slog.LevelInfo, "member forgotten", "member", name, "id", e.ID, "status", string(e.Status))
		}
		b.touch()
	}
}

// giveUpOnRemembered counts members as failed that were not heard of since the start.
func (b *book) giveUpOnRemembered() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.members {
		if e.Remembered {
			e.alive, e.Remembered = false, false
			b.settle(e, b.now())
		}
	}
}

// at returns the number of changes so far.
func (b *book) at() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.version
}
