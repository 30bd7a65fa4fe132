package gossip

import (
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"muster/catalog/pkg/wait"
)

const (
	maintainInterval = 500 * time.Millisecond
	// rememberedTimeout is how long members known from disk have to answer before they count as failed.
	rememberedTimeout = 5 * time.Second
	minReconnectDelay = time.Second
	maxReconnectDelay = 40 * time.Second
	// idleInterval is the time between two passes over the member table while nothing changes.
	idleInterval = 10 * time.Second
	// reconnectPeers is the pool size up to which every member retries a failed one at the full rate. Larger pools
	// share the work.
	reconnectPeers = 16
)

// maintainLoop expires members, updates the metrics and saves the table, until the pool is closed.
func (p *Pool) maintainLoop() {
	started := time.Now()
	var saved uint64
	var last time.Time
	for wait.Sleep(p.ctx, maintainInterval) == nil {
		changed := p.members.changes() // first, so that no change is missed
		now := time.Now()
		if now.Sub(started) >= rememberedTimeout {
			p.members.failRemembered()
		}
		p.members.reap(now)
		p.queue.trim()
		p.cfg.Metrics.Set(p.members.count())
		p.cfg.Metrics.SetHealthScore(p.HealthScore())
		if v := p.members.currentVersion(); v != saved && now.Sub(last) >= p.members.saveInterval() {
			if err := p.save(); err != nil {
				p.log.throttled("save", slog.LevelError, "cannot save the member list", "error", err)
			}
			saved, last = v, now
		}
		pause := idleInterval
		if p.members.currentVersion() != saved {
			pause = min(pause, p.members.saveInterval()-now.Sub(last)-maintainInterval)
		}
		if now.Sub(started) >= rememberedTimeout && wait.SleepOrWake(p.ctx, pause, changed) != nil {
			return
		}
	}
}

// reconnectLoop contacts the saved members once. It also contacts restarted and failed members, one at a time, and
// gets this agent's new address accepted.
func (p *Pool) reconnectLoop() {
	p.launch(p.rejoin) // a saved member that is gone must not delay the rest
	var examined netip.AddrPort
	for retries, vacated := 0, 0; p.waitForContact(maintainInterval / 2); {
		list := p.running()
		if list == nil || p.leaving.Load() {
			continue
		}
		old := p.staleAddr.Load()
		var others []Member
		if old != nil {
			others = p.members.alivePeers()
		}
		if old != nil && *old != examined {
			examined = *old
			p.launch(func() { p.examineOldAddr(*old) })
		}
		switch {
		case old == nil:
			retries = 0
		case len(others) == 0:
		case vacated < maxVacates && p.mayVacate(*old):
			vacated++
			if err := p.vacate(*old, others); err != nil {
				p.log.log(slog.LevelDebug, "cannot retract this agent's old address", "address", old.String(), "error", err)
			}
		case rand.IntN(1+retries/8) == 0:
			retries++
			p.offerNewAddr(list, old, others)
		}
		if m, due := p.members.nextContact(time.Now(), rand.Float64); due {
			p.members.setMismatch(m.Name, MismatchOf(p.reconnect(list, m)))
		}
	}
}

// reconnect contacts a member that has failed or restarted.
//
// A client that has lost all its servers follows whoever has the address of one. Its cluster may have been rebuilt or
// recovered there, and the new servers know neither the client nor the members that it would name.
func (p *Pool) reconnect(list *memberlist.Memberlist, m Member) error {
	to := targetOf(m)
	if m.Server && !p.cfg.Server && !p.hasServer() {
		return p.seekOnce(p.ctx, []string{to.at.String()})
	}
	return p.syncWith(list, to)
}

// waitForContact waits until a member is due to be contacted, and at least for pause. It returns false when the pool is closed.
func (p *Pool) waitForContact(pause time.Duration) bool {
	for err := wait.Sleep(p.ctx, pause); err == nil; err = p.ctx.Err() {
		changed := p.members.changes()
		next := p.members.untilNextContact(time.Now())
		if next <= 0 || p.staleAddr.Load() != nil {
			return true
		}
		select {
		case <-p.ctx.Done():
		case <-time.After(next):
		case <-changed:
		case <-p.staleAddrSet:
		}
	}
	return false
}

// reconnectDelay returns the time until the next attempt to reach a failed member. The live members share the work. Many
// failed clients share the attempts, so that their number does not raise an agent's load.
func (e *entry) reconnectDelay(alive, failed int) time.Duration {
	share := max(1, float64(alive)/reconnectPeers)
	if !e.Server {
		share *= max(1, float64(failed)/reconnectPeers)
	}
	return time.Duration(share * float64(wait.Backoff{Min: minReconnectDelay, Max: maxReconnectDelay}.Delay(e.tries)))
}

// restartContacts is about how many members contact one that restarted. A probe may have found it while it knows no
// member, and then it would not join by itself.
const restartContacts = 3

// nextContact returns a member to contact now, and schedules the attempt after that. It prefers a restarted member, and
// otherwise picks a random failed one that is due. A client that has lost all servers also tries servers that left,
// because these know nobody when they start again.
func (t *memberTable) nextContact(now time.Time, random func() float64) (Member, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	ready := 0
	alive, failed, lost := t.census()
	var pick *entry
	for _, e := range t.byName {
		switch {
		case e.alive && e.restarted:
			if e.restarted = false; random()*float64(alive) < restartContacts {
				return e.Member, true
			}
		case !e.shouldReconnect(lost), now.Before(e.nextTry):
		case e.nextTry.IsZero():
			e.nextTry = now.Add(e.reconnectDelay(alive, failed))
		default:
			if ready++; random()*float64(ready) < 1 {
				pick = e
			}
		}
	}
	if pick == nil {
		return Member{}, false
	}
	pick.tries++
	pick.nextTry = now.Add(pick.reconnectDelay(alive, failed))
	return pick.Member, true
}

// census counts the live and the failed members. lost is true if this agent is a client and no server is alive.
func (t *memberTable) census() (alive, failed int, lost bool) {
	self := t.byName[t.self]
	lost = self != nil && !self.Server
	for _, e := range t.byName {
		if e.alive {
			alive++
			lost = lost && !e.Server
		} else if e.Status == Failed {
			failed++
		}
	}
	return alive, failed, lost
}

func (e *entry) shouldReconnect(lost bool) bool {
	return e.Status == Failed || lost && e.Status == Left && e.Server && !e.pruned
}

// untilNextContact returns how long nextContact will return nothing, unless the table changes. The result is at most
// idleInterval.
func (t *memberTable) untilNextContact(now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, _, lost := t.census()
	wait := idleInterval
	for _, e := range t.byName {
		switch {
		case e.alive && e.restarted:
			return 0
		case e.shouldReconnect(lost):
			wait = min(wait, e.nextTry.Sub(now)) // a zero time makes this negative
		}
	}
	return wait
}
