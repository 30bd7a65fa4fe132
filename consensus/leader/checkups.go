package leader

import (
	"context"
	"fmt"
	"sync"
	"time"

	"muster/catalog"
	"muster/consensus"
	"muster/consensus/rpc"
)

// checkups is how the leader knows how every server does: it asks them.
type checkups struct {
	self      string // the leader's node id
	servers   func() []consensus.Server
	autopilot func() catalog.Autopilot
	own       func() rpc.ServerStatus
	ask       func(ctx context.Context, address string) (rpc.ServerStatus, error)

	mu      sync.Mutex
	last    map[string]Checkup // by node id
	applied uint64             // the leader's index at the last round
}

// Checkup is what a server said last. While it is silent, the last contact goes on ageing.
type Checkup struct {
	rpc.ServerStatus
	heard   time.Time // when it last had contact; zero: never
	Problem string    // why it is not healthy; empty: it is, or it does not answer
	Healthy bool
	Since   time.Time // of healthy being what it is
	// ClockOff is by how much its clock is ahead of the leader's, at the least. 0: they agree, or it does not tell.
	ClockOff time.Duration
	told     bool // it answered, and said what time it is
}

// clockOff returns by how much the clock of a server is ahead that told its time between two moments.
func clockOff(told int64, asked, answered time.Time) time.Duration {
	if told == 0 {
		return 0
	}
	at := time.UnixMilli(told)
	switch {
	case at.After(answered):
		return at.Sub(answered)
	case at.Add(time.Millisecond).Before(asked):
		return at.Add(time.Millisecond).Sub(asked)
	}
	return 0
}

const (
	checkupEvery = 2 * time.Second
	checkupTime  = 800 * time.Millisecond // for an answer
)

// run asks every server at intervals until ctx ends, which ends the term of this leader too.
func (c *checkups) run(ctx context.Context) {
	defer c.set(nil)
	for ctx.Err() == nil {
		c.set(c.round(ctx))
		wait(ctx, time.After(checkupEvery))
	}
}

func (c *checkups) set(last map[string]Checkup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = last
}

// of returns the last checkup of a server, if it has had one.
func (c *checkups) of(id string) (Checkup, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k, ok := c.last[id]
	return k, ok
}

// round asks everybody at once.
func (c *checkups) round(ctx context.Context) map[string]Checkup {
	ctx, cancel := context.WithTimeout(ctx, checkupTime)
	defer cancel()
	leader := c.own()
	settings := c.autopilot()
	servers := c.servers()
	said := make([]Checkup, len(servers))
	var asking sync.WaitGroup
	for i, s := range servers {
		asking.Go(func() {
			now, answered, asked := leader, true, time.Now()
			if s.ID != c.self {
				var err error
				now, err = c.ask(ctx, s.Address)
				answered = err == nil
			}
			came := time.Now()
			said[i] = c.judge(s.ID, now, answered, leader, settings)
			if answered && s.ID != c.self {
				said[i].ClockOff, said[i].told = clockOff(now.Clock, asked, came), now.Clock != 0
			}
		})
	}
	asking.Wait()
	c.applied = leader.Applied
	out := map[string]Checkup{}
	for i, s := range servers {
		out[s.ID] = said[i]
	}
	return out
}

// judge makes a checkup of what a server says now, if it answered.
func (c *checkups) judge(id string, now rpc.ServerStatus, answered bool, leader rpc.ServerStatus, settings catalog.Autopilot) Checkup {
	was, known := c.of(id)
	k := Checkup{ServerStatus: now, Since: time.Now()}
	switch {
	case answered:
		if now.LastContact >= 0 {
			k.heard = time.Now().Add(-now.LastContact)
		}
		k.Problem = ailment(now, leader, settings)
		if stuck := c.applied > now.Applied && now.Applied == was.Applied; k.Problem == "" && stuck && now.Applied > 0 {
			k.Problem = fmt.Sprintf("it stays at index %d, the leader is at %d", now.Applied, leader.Applied)
		}
		k.Healthy = k.Problem == ""
	case was.heard.IsZero():
		k.ServerStatus = rpc.ServerStatus{LastContact: -1}
	default:
		k.ServerStatus, k.heard = was.ServerStatus, was.heard
		k.LastContact = time.Since(was.heard)
	}
	if known && was.Healthy == k.Healthy {
		k.Since = was.Since
	}
	return k
}

// ailment returns why a server does not follow the leader as autopilot's settings ask, "" if it does.
func ailment(s, leader rpc.ServerStatus, settings catalog.Autopilot) string {
	switch {
	case s.Apart != "":
		return s.Apart
	case s.LastContact < 0:
		return "it has not heard the leader yet"
	case s.LastContact > max(settings.LastContactThreshold, minContact):
		return fmt.Sprintf("it heard the leader %v ago", s.LastContact.Round(time.Millisecond))
	case s.Term != leader.Term:
		return fmt.Sprintf("it is in term %d, the leader in %d", s.Term, leader.Term)
	case s.LastIndex+settings.MaxTrailingLogs < leader.LastIndex:
		return fmt.Sprintf("its log is %d entries behind", leader.LastIndex-s.LastIndex)
	case s.History != "" && leader.History != "" && s.History != leader.History:
		return fmt.Sprintf("it holds other data than the leader: its history is %s, the leader's %s", s.History, leader.History)
	}
	return ""
}

// minContact is the least threshold that makes sense: older leaders are heard only four times a second.
const minContact = 500 * time.Millisecond
