// Package reach finds the hosts that this agent cannot reach, or only with heavy loss.
//
// The catalog cannot know them, because one witness that reaches a host keeps it alive. So this is weak evidence. It only
// steers this agent's DNS answers to other instances, and is never sent to another agent. See DESIGN.md.
package reach

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/owndelay"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// maxOwnDelay is the own delay from which a missed reply proves nothing. It is a quarter of the wait for one. A busy host
// has shorter delays all the time, and would never learn of a cut if they counted.
const maxOwnDelay = 100 * time.Millisecond

// Gossip is the pool of the datacenter. gossip.Pool implements it.
type Gossip interface {
	// Members returns a list that the caller may modify.
	Members() []gossip.Member
	// Changed returns a channel that is closed when the members change.
	Changed() <-chan struct{}
	// Ping reports whether a member's agent answers one ping in time.
	Ping(name string, at netip.AddrPort) bool
	// Knock reports whether a host accepts or refuses one connection in time. An error means that nothing was sent.
	Knock(at netip.AddrPort) (answered bool, err error)
}

// Config configures a Tracker. All fields but OwnDelay and Beat are required.
type Config struct {
	Node string // this agent's name
	// Enabled reports whether the tracker is on, and returns a channel that is closed when that may have changed.
	Enabled  func() (bool, <-chan struct{})
	Gossip   Gossip
	Snapshot func() *state.Snapshot
	OwnDelay *owndelay.Meter
	Beat     *wait.Beat
	Logger   *slog.Logger
}

// Tracker keeps the set of the hosts that are out of reach. It is safe for concurrent use.
type Tracker struct {
	cfg Config
	out atomic.Pointer[Set]
	log reporter
}

// NewTracker returns a tracker with an empty set.
func NewTracker(cfg Config) *Tracker {
	return &Tracker{cfg: cfg, log: newReporter(cfg.Logger)}
}

// OutOfReach returns the hosts that are out of reach, or nil. The pointer changes only with the set.
func (t *Tracker) OutOfReach() *Set { return t.out.Load() }

// Run works until ctx ends. While the tracker is off, it sends nothing, remembers nothing and has no timer.
func (t *Tracker) Run(ctx context.Context) {
	var attempts sync.WaitGroup
	defer attempts.Wait()

	for ctx.Err() == nil {
		enabled, changed := t.cfg.Enabled()
		if enabled {
			t.track(ctx, changed, &attempts)
			t.out.Store(nil)
			continue
		}

		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

// outcome is a finished attempt.
type outcome struct {
	peer
	result result
}

// track tries hosts until ctx ends or the tracker is turned off.
func (t *Tracker) track(ctx context.Context, reloaded <-chan struct{}, attempts *sync.WaitGroup) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	s := newSchedule(t.cfg.Node, t.serves)
	outcomes := make(chan outcome)

	// Reading the members takes long in a large pool, where they also change often. So after one change, further ones
	// wait for the next round: wake is membersChanged, or else nil.
	membersChanged := t.readMembers(s)
	wake := membersChanged

	var lastRound, nextPublication time.Time
	timer := time.NewTimer(0)
	defer timer.Stop()

	for {
		select {
		case <-ctx.Done():
			return

		case <-reloaded:
			var enabled bool
			enabled, reloaded = t.cfg.Enabled()
			if !enabled {
				return
			}

		case <-wake:
			membersChanged = t.readMembers(s)
			wake = nil

		case o := <-outcomes:
			s.record(o.peer, o.result, time.Now())

		case <-timer.C:
			select {
			case <-membersChanged:
				membersChanged = t.readMembers(s)
			default:
			}
			wake = membersChanged

			lastRound = time.Now()
			for _, a := range s.round(lastRound) {
				attempts.Go(func() { t.try(ctx, a, outcomes) })
			}

			// Each new set empties the answer caches. A large pool finds new hosts in every round for a minute or more.
			if s.outChanged && !lastRound.Before(nextPublication) {
				t.publish(s)
				nextPublication = lastRound.Add(s.gap() - leeway)
			}
			t.log.report(t.OutOfReach())
		}

		interval := s.interval()
		timer.Reset(time.Until(t.cfg.Beat.Last(lastRound, interval).Add(interval)))
	}
}

// readMembers gives the schedule the current members, and returns a channel that is closed when they change.
func (t *Tracker) readMembers(s *schedule) <-chan struct{} {
	changed := t.cfg.Gossip.Changed() // before the read, so that no change is missed
	s.setMembers(t.cfg.Gossip.Members())
	return changed
}

// serves reports whether the catalog has a node as alive, and with a service.
func (t *Tracker) serves(node string) bool {
	snap := t.cfg.Snapshot()
	agent := snap.Check(node, catalog.SerfHealth)
	return agent != nil && agent.Status.Healthy() && len(snap.InstancesOn(node)) > 0
}

func (t *Tracker) publish(s *schedule) {
	s.outChanged = false

	next := newSet(s.outOfReach())
	if !slices.Equal(next.Names(), t.OutOfReach().Names()) {
		t.out.Store(next)
	}
}

// try makes an attempt and delivers its outcome, unless ctx ends first.
func (t *Tracker) try(ctx context.Context, a attempt, outcomes chan<- outcome) {
	o := outcome{peer: a.peer, result: t.resultOf(ctx, a)}

	select {
	case outcomes <- o:
	case <-ctx.Done():
	}
}

func (t *Tracker) resultOf(ctx context.Context, a attempt) result {
	watch := t.cfg.OwnDelay.Stopwatch()

	if !a.withoutPing && t.cfg.Gossip.Ping(a.name, a.at) {
		return replied
	}
	if ctx.Err() != nil {
		return void
	}

	answered, err := t.cfg.Gossip.Knock(a.at)
	_, delay := watch.Read()

	switch {
	case err != nil:
		t.log.cannotTry(a.name, err)
		return void
	case answered:
		return connected
	case a.withoutPing: // a ping might have been answered, and a loss would change nothing
		return void
	case delay >= maxOwnDelay: // the replies may have waited in this agent's sockets
		return void
	}
	return lost
}
