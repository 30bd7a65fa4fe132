// Package overlay keeps DNS answers right while health does not get through the catalog. A [Keeper] announces this
// agent's failures by gossip, and turns all such evidence into the exclusions of a [state.Overlay].
// consensus/liveness/DESIGN.md has the rules.
package overlay

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/owndelay"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// Store holds this agent's registrations. local.Store implements it.
type Store interface {
	// Instance returns nil if the ID is not registered.
	Instance(id string) *catalog.Instance
	// ChecksOf returns an instance's checks, or for "" those of the node.
	ChecksOf(id string) []*catalog.Check
	// Unsynced returns channels that are closed at the next change that the catalog needs.
	Unsynced() (urgent, routine <-chan struct{})
}

// Changes follows a Store. local.Changes implements it.
type Changes interface {
	// Instances returns the IDs of the instances that have changed since the last call, or whose checks have. The first
	// call returns all. "" stands for the node's checks.
	Instances() []string
}

// Gossip is the pool of the datacenter. gossip.Pool implements it.
type Gossip interface {
	Announce(payload []byte) error
	Announcements() ([]*gossip.Announcement, <-chan struct{})
	Member(name string) (gossip.Member, bool)
	Absent() (absent []gossip.Member, alive int)
	Changed() <-chan struct{}
	// Silence returns the time since the last packet from any member.
	Silence() time.Duration
}

// Copy is this agent's copy of the catalog.
type Copy interface {
	// Age returns the time since it was last known to be current.
	Age() time.Duration
}

// Config is what a Keeper needs from its agent.
type Config struct {
	Node, ID string
	File     string // keeps removals across restarts; empty: none
	Store    Store
	Changes  Changes
	Gossip   Gossip
	Copy     Copy
	Overlay  *state.Overlay // over the copy
	Logger   *slog.Logger

	// OwnDelay tells a stall of this agent from a silence of the servers. It may be nil.
	OwnDelay *owndelay.Meter
	Beat     *wait.Beat // may be nil
}

const (
	// staleAfter is the age at which a copy may lack failures: three heartbeats of its feed.
	staleAfter = 1500 * time.Millisecond
	// commitTime is how long a failure may take to reach this agent's copy before it is announced.
	commitTime = 250 * time.Millisecond
	// linger is how long facts are announced after the need has ended. Other agents may catch up later than this one.
	linger = 10 * time.Second

	// passGap is the least time between two passes. activeInterval is the most while DNS differs from the catalog or is
	// about to, and staleInterval the most while the copy is stale.
	passGap        = 50 * time.Millisecond
	activeInterval = 250 * time.Millisecond
	staleInterval  = time.Second
)

// Keeper maintains an overlay and this agent's announcement. Each of its three sources of exclusions keeps its results,
// so a pass costs only what has changed.
type Keeper struct {
	cfg Config

	own    *ownFacts
	others *notices
	hosts  *deadHosts

	started     time.Time
	request     request
	neededSince time.Time // when the current or last need to announce began
	neededUntil time.Time
	notice      notice // what this agent announces
	ownApplied  bool   // the overlay has the exclusions of own
	savedAt     time.Time
	lasting     lastingLog
}

// NewKeeper returns a Keeper that continues from its file. It does nothing else until Run.
func NewKeeper(cfg Config) *Keeper {
	k := &Keeper{
		cfg: cfg, own: newOwnFacts(cfg.Node, cfg.Store, cfg.Changes),
		others: &notices{gossip: cfg.Gossip, log: cfg.Logger}, hosts: &deadHosts{gossip: cfg.Gossip, own: cfg.OwnDelay},
	}
	k.load()
	return k
}

// Run works until ctx ends. The store must hold all registrations by then, because a missing one counts as deregistered.
func (k *Keeper) Run(ctx context.Context) {
	defer k.save()
	k.started = time.Now()
	for {
		urgent, routine := k.cfg.Store.Unsynced()
		began := time.Now()
		due := began.Add(max(k.pass(began), passGap))
		var committed <-chan struct{} // a commit ends this agent's own exclusions
		if k.ownApplied {
			committed = k.own.changed
		}
		select {
		case <-ctx.Done():
		case <-committed:
		case <-time.After(time.Until(due)):
		case <-urgent:
		case <-routine:
		case <-k.others.changed:
		case <-k.hosts.changed:
		}
		if wait.Sleep(ctx, passGap-time.Since(began)) != nil {
			return
		}
	}
}

// pass updates the announcement and the overlay. It returns when the next pass is due if nothing happens.
func (k *Keeper) pass(now time.Time) (next time.Duration) {
	snap, age := k.cfg.Overlay.Committed(), k.cfg.Copy.Age()
	stale := age >= staleAfter
	forget := now.Add(-linger)
	if now.Before(k.neededUntil) {
		forget = k.neededSince.Add(-linger)
	}
	first := k.own.changed == nil
	ownChanged := k.own.update(snap, forget, now)
	othersChanged := k.others.update(snap, stale)
	hostsChanged := k.hosts.update(snap, stale, now)

	cutOff := stale && k.waitedForFeed(age, now) >= staleAfter
	asked := k.others.asked()
	k.request.update(cutOff && snap.Index > 0, asked, k.hosts.alive, now) // an empty copy has nothing to take out
	switch {
	case cutOff, asked, k.request.active,
		first && len(k.own.removals) > 0, // an agent that has just started has not heard yet who asks
		len(k.own.uncommitted) > 0 && (stale || k.own.uncommittedFor(now) >= commitTime):
		if !now.Before(k.neededUntil) {
			k.neededSince = now
		}
		k.neededUntil = now.Add(linger)
	}
	needed := now.Before(k.neededUntil)
	k.announce(snap, needed, ownChanged)

	applies := needed && len(k.own.uncommitted) > 0 && owns(snap, k.cfg.Node, k.cfg.ID)
	if othersChanged || hostsChanged || applies != k.ownApplied || applies && ownChanged {
		list := k.others.exclusions()
		if k.ownApplied = applies; applies {
			list = append(list, k.own.exclusions()...)
		}
		k.set(append(list, k.hosts.exclusions(list)...), now)
	}
	k.lasting.log(k.cfg.Logger, k.cfg.Overlay.Exclusions(), now)
	if now.Sub(k.savedAt) >= time.Duration(len(k.own.instances))*saveTimePerInstance && k.save() {
		k.savedAt = now
	}
	return k.nextPass(age, now)
}

// waitedForFeed returns the part of the copy's age in which this agent ran. After a start or a stall, the copy is old
// because the agent did not read its feed. That is no news for others.
func (k *Keeper) waitedForFeed(age time.Duration, now time.Time) time.Duration {
	return k.cfg.OwnDelay.RanWithin(min(age, now.Sub(k.started), owndelay.Window))
}

// nextPass returns how long only events can change the result of a pass.
func (k *Keeper) nextPass(age time.Duration, now time.Time) time.Duration {
	next := staleInterval
	if age < staleAfter {
		next = staleAfter - age

		// As a rule, a heartbeat comes long before. So the pass is made at the last beat before the copy would be stale.
		if early := k.cfg.Beat.Last(now.Add(next), wait.BeatPeriod).Sub(now); early > passGap {
			next = early
		}
	} else if left := staleAfter - k.waitedForFeed(age, now); left > 0 {
		next = min(next, left)
	}
	if len(k.cfg.Overlay.Exclusions()) > 0 || len(k.own.uncommitted) > 0 || len(k.hosts.gone) > 0 || age < staleAfter && k.others.haveFacts() {
		next = min(next, activeInterval)
	}
	if !k.request.due.IsZero() {
		next = min(next, k.request.due.Sub(now))
	}
	return next
}

// owns reports whether a node belongs to the agent with an ID.
func owns(snap *state.Snapshot, node, id string) bool {
	n := snap.Node(node)
	return n != nil && catalog.EqualFold(n.ID, id)
}

// closed reports whether a watch has fired. A nil channel has, because nothing was read yet.
func closed(watch <-chan struct{}) bool {
	select {
	case <-watch:
		return true
	default:
		return watch == nil
	}
}

// announce publishes this agent's request, and its facts if some agent's copy may lack them.
func (k *Keeper) announce(snap *state.Snapshot, needed, ownChanged bool) {
	n := &k.notice
	n.stale = k.request.active
	if !needed {
		n.facts, n.index = nil, 0
	} else if ownChanged || n.facts == nil {
		if n.facts, n.index = k.own.hashes(snap), 0; len(n.facts) > 0 {
			n.index = commitIndex(snap, k.cfg.Node)
		}
	}
	if err := k.cfg.Gossip.Announce(n.encode()); err != nil { // cannot happen: the facts are limited
		k.cfg.Logger.Error("cannot announce failed instances", "error", err)
	}
}

// set replaces the overlay's exclusions. Those that it had keep their time.
func (k *Keeper) set(list []state.Exclusion, now time.Time) {
	before := k.cfg.Overlay.Exclusions()
	since := make(map[state.Exclusion]time.Time, len(before))
	for _, x := range before {
		at := x.Since
		x.Since = time.Time{}
		since[x] = at
	}
	for i, x := range list {
		list[i].Since = cmp.Or(since[x], now)
	}
	slices.SortFunc(list, func(a, b state.Exclusion) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Tag, b.Tag))
	})
	k.cfg.Overlay.Set(list)
}
