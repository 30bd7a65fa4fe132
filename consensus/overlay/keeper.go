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
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// Store holds this agent's registrations. local.Store implements it.
type Store interface {
	Instances() []*catalog.Instance
	Checks() []*catalog.Check
	// Unsynced returns channels that are closed at the next change that the catalog needs.
	Unsynced() (urgent, routine <-chan struct{})
}

// Gossip is the pool of the datacenter. gossip.Pool implements it.
type Gossip interface {
	Announce(payload []byte) error
	Announcements() ([]gossip.Announcement, <-chan struct{})
	Member(name string) (gossip.Member, bool)
	Members() []gossip.Member
	Changed() <-chan struct{}
	// Silence returns the time since the last packet from any member.
	Silence() time.Duration
}

// Config is what a Keeper needs from its agent.
type Config struct {
	Node, ID string
	File     string // keeps removals across restarts; empty: none
	Store    Store
	Gossip   Gossip
	Snapshot func() *state.Snapshot // as committed
	Age      func() time.Duration   // since the snapshot was last known to be current
	Overlay  *state.Overlay
	Logger   *slog.Logger
}

const (
	// staleAfter is the age at which a copy may lack failures: three heartbeats of its feed.
	staleAfter = 1500 * time.Millisecond
	// commitTime is how long a failure may take to reach this agent's copy before it is announced.
	commitTime = 250 * time.Millisecond
	// linger is how long facts are announced after the need has ended. Other agents may catch up later than this one.
	linger = 10 * time.Second

	// passGap is the least time between two passes, and activeInterval the most while there is evidence or a need.
	passGap        = 50 * time.Millisecond
	activeInterval = 250 * time.Millisecond

	// refuteTime is how long a member has to refute a death that gossip found by itself.
	refuteTime = 2 * time.Second
	// isolatedAfter is the silence after which this agent considers itself cut off. It usually gets two packets a second.
	isolatedAfter = 3 * time.Second
	// trustTime is how long gossip is not believed after this agent was cut off. It still lists live members as dead.
	trustTime = 3 * time.Second
)

// Keeper maintains an overlay and this agent's announcement.
type Keeper struct {
	cfg Config

	started     time.Time
	own         ownFacts
	saved       map[fact]bool // what the file holds
	asking      bool          // this agent's announcement says that its copy is stale
	neededSince time.Time     // when the current or last need to announce began
	neededUntil time.Time
	cutOffAt    time.Time // when this agent last seemed cut off from the other members

	members        []gossip.Member
	membersChanged <-chan struct{} // nil before the first read
}

// NewKeeper returns a Keeper that continues from its file. It does nothing else until Run.
func NewKeeper(cfg Config) *Keeper {
	k := &Keeper{cfg: cfg}
	k.load()
	return k
}

// Run works until ctx ends. The store must hold all registrations by then, because a missing one counts as deregistered.
func (k *Keeper) Run(ctx context.Context) {
	k.started = time.Now()
	for {
		urgent, routine := k.cfg.Store.Unsynced()
		announcements, announced := k.cfg.Gossip.Announcements()
		active := k.pass(announcements, time.Now())
		if wait.Sleep(ctx, passGap) != nil {
			return
		}
		for due := false; !due; {
			pause := activeInterval - passGap
			if !active {
				pause = staleAfter - k.cfg.Age()
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
				due = active || k.cfg.Age() >= staleAfter
				continue
			case <-urgent:
			case <-routine:
			case <-announced:
			}
			due = true
		}
	}
}

// pass updates the announcement and the overlay. It reports whether time or the catalog can change either.
func (k *Keeper) pass(announcements []gossip.Announcement, now time.Time) (active bool) {
	snap, stale := k.cfg.Snapshot(), k.cfg.Age() >= staleAfter
	var list []state.Exclusion
	asked := false
	for _, a := range announcements {
		n, err := decodeNotice(a.Payload)
		if err != nil {
			k.cfg.Logger.Debug("announcement ignored", "member", a.Name, "error", err)
			continue
		}
		if n.stale && !asked {
			m, _ := k.cfg.Gossip.Member(a.Name)
			asked = m.Status == gossip.Alive
		}
		if len(n.facts) > 0 && owns(snap, a.Name, a.ID) && (stale || !n.supersededIn(snap, a.Name)) {
			list = append(list, exclusions(snap, a.Name, "Its agent announces by gossip that", n.has)...)
		}
	}
	if k.announce(snap, stale, asked, now) {
		active = true
		if owns(snap, k.cfg.Node, k.cfg.ID) {
			list = append(list, exclusions(snap, k.cfg.Node, "This agent knows that", k.own.now.holds)...)
		}
	}
	if stale {
		list = append(list, k.deadHosts(snap, list, now)...)
	}
	k.set(list, now)
	k.save()
	return active || len(announcements) > 0 || len(k.own.uncommitted) > 0
}

// owns reports whether a node belongs to the agent with an ID.
func owns(snap *state.Snapshot, node, id string) bool {
	n := snap.Node(node)
	return n != nil && catalog.EqualFold(n.ID, id)
}

// announce publishes this agent's facts while some agent's copy may lack them, and reports whether that is so.
func (k *Keeper) announce(snap *state.Snapshot, stale, asked bool, now time.Time) (needed bool) {
	forget := now.Add(-linger)
	if now.Before(k.neededUntil) {
		forget = k.neededSince.Add(-linger)
	}
	first := k.own.removals == nil
	k.own.update(newRegistrations(k.cfg.Store.Instances(), k.cfg.Store.Checks(), snap.Node(k.cfg.Node)), snap, k.cfg.Node, forget, now)
	resumed := first && len(k.own.removals) > 0 // an agent that has just started has not heard yet who asks
	// One agent that asks is enough. A copy from disk is usually current a moment after the start.
	k.asking = stale && (k.asking || !asked && now.Sub(k.started) >= staleAfter)
	if stale || asked || resumed || k.own.uncommittedFor(now) >= commitTime {
		if !now.Before(k.neededUntil) {
			k.neededSince = now
		}
		k.neededUntil = now.Add(linger)
	}
	n := notice{stale: k.asking}
	if needed = now.Before(k.neededUntil); needed {
		if n.facts = k.own.hashes(); len(n.facts) > 0 {
			n.index = commitIndex(snap, k.cfg.Node)
		}
	}
	if err := k.cfg.Gossip.Announce(n.encode()); err != nil { // cannot happen: the facts are limited
		k.cfg.Logger.Error("cannot announce failed instances", "error", err)
	}
	return needed
}

// deadHosts returns the exclusions for the hosts that gossip considers dead, apart from instances that are out already.
// It returns none if this agent seems to be the one that is cut off.
func (k *Keeper) deadHosts(snap *state.Snapshot, known []state.Exclusion, now time.Time) (list []state.Exclusion) {
	select {
	case <-k.membersChanged:
		k.membersChanged = nil
	default:
	}
	if k.membersChanged == nil {
		k.membersChanged = k.cfg.Gossip.Changed()
		k.members = k.cfg.Gossip.Members()
	}
	var gone []gossip.Member
	alive, dead := 0, 0
	for _, m := range k.members {
		if m.Status == gossip.Alive {
			alive++
		} else if health := snap.Check(m.Name, catalog.SerfHealth); health != nil && health.Status != catalog.Critical && owns(snap, m.Name, m.ID) && !m.Remembered {
			gone = append(gone, m)
			if m.Status == gossip.Failed && !m.Server { // a stale copy already means that servers are missing
				dead++
			}
		}
	}
	if dead > alive || k.cfg.Gossip.Silence() >= isolatedAfter {
		k.cutOffAt = now
	}
	if now.Sub(k.cutOffAt) < trustTime {
		return nil
	}
	out := map[state.RowRef]bool{}
	for _, x := range known {
		if x.Kind != state.Untagged {
			out[state.RowRef{Node: x.Node, ServiceID: x.ID}] = true
		}
	}
	for _, m := range gone {
		if m.Status == gossip.Failed && !m.Declared && now.Sub(m.Since) < refuteTime {
			continue
		}
		for _, i := range snap.InstancesOn(m.Name) {
			if e := snap.EntryOf(i); e.Status().Healthy() && !out[state.RowRef{Node: i.Node, ServiceID: i.ID}] {
				list = append(list, state.Exclusion{
					Node: i.Node, ID: i.ID, Kind: state.HostDown,
					Evidence: "Gossip lists its node as " + string(m.Status) + ", and the catalog here is not current.",
				})
			}
		}
	}
	return list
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
	switch {
	case len(before) == 0 && len(list) > 0:
		k.cfg.Logger.Info("DNS leaves out instances whose failure the catalog here does not have yet", "node", list[0].Node, "instance", list[0].ID, "evidence", list[0].Evidence)
	case len(before) > 0 && len(list) == 0:
		k.cfg.Logger.Info("DNS follows the catalog alone again")
	}
}
