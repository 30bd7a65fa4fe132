package leader

import (
	"cmp"
	"context"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// WAN is a leader's view of the other datacenters.
type WAN interface {
	// Members returns the servers of all datacenters, including pruned ones, and a channel that is closed when they
	// change.
	Members() ([]gossip.Member, <-chan struct{})
	// Distances returns the median round-trip time to each datacenter's servers, by folded name.
	Distances() map[string]time.Duration
	// Held returns the lineage of this server's copy of a datacenter, or zero. It is used until the catalog records a
	// lineage for that datacenter.
	Held(dc string) catalog.Lineage
	// Greet asks a server of another datacenter which catalog it holds.
	Greet(ctx context.Context, dc, addr string) (Greeting, error)
}

// datacenterSync keeps the catalog's list of datacenters in sync with the WAN pool, while this server leads. All agents
// follow that list, so a datacenter exists for all of them or for none.
type datacenterSync struct {
	WAN
	home     string
	applier  applier
	snapshot func() *state.Snapshot
	log      *slog.Logger

	lineages lineages
	surplus  []string // the datacenters beyond the limit, as last logged
	// poll stores its last round, and then signals polled.
	lastRound atomic.Pointer[pollRound]
	polled    chan struct{}
}

const (
	// datacenterMinInterval is the minimum time between two passes, because member changes come in bursts.
	datacenterMinInterval = 50 * time.Millisecond
	// datacenterInterval is how often distances and lineages are checked.
	datacenterInterval = 10 * time.Second
	// greetInterval is the minimum time between two polls of all servers.
	greetInterval = time.Second
)

// run updates the list when members change, and at intervals, until ctx ends.
func (n *datacenterSync) run(ctx context.Context) {
	n.polled = make(chan struct{})

	var polls sync.WaitGroup
	defer polls.Wait()
	polls.Go(func() { n.poll(ctx) })

	runner{log: n.log, failure: "cannot bring the list of datacenters up to date, trying again"}.run(ctx, n.pass)
}

func (n *datacenterSync) pass(ctx context.Context) outcome {
	members, membersChanged := n.Members()
	snap := n.snapshot()
	was, index := snap.Datacenters()
	out := outcome{changes: []<-chan struct{}{snap.LineageChanged(), n.polled}, gap: datacenterMinInterval}

	if round := n.lastRound.Load(); round != nil {
		n.lineages.pollRound = *round
	}
	out.err = n.commit(ctx, was, n.desired(was, members))
	if out.err == nil { // a burst of these changes must not cut the backoff short
		out.changes = append(out.changes, membersChanged, index.Changed)
	}

	out.next = time.Now().Add(datacenterInterval)
	return out
}

// poll collects the servers' lineages at intervals. It has its own goroutine, so that silent servers do not delay run.
func (n *datacenterSync) poll(ctx context.Context) {
	for ctx.Err() == nil {
		members, membersChanged := n.Members()
		greetings := greetAll(ctx, n.home, members, n.Greet)
		n.lastRound.Store(&pollRound{greetings: greetings, ended: time.Now()})

		select {
		case n.polled <- struct{}{}:
		case <-ctx.Done():
		}

		_ = wait.Sleep(ctx, greetInterval) // the loop checks ctx
		_ = wait.SleepOrWake(ctx, datacenterInterval-greetInterval, membersChanged)
	}
}

// commit writes the list to the catalog if it has changed.
func (n *datacenterSync) commit(ctx context.Context, was *catalog.Datacenters, known []catalog.Datacenter) error {
	c := &command.SetDatacenters{Known: known}
	if was != nil {
		if c.Index = was.ModifyIndex; len(known) == len(was.Known) && (len(known) == 0 || reflect.DeepEqual(known, was.Known)) {
			return nil
		}
	}
	res, err := applyOne(ctx, n.applier, c) // if it is not OK, an operator changed the list, which triggers the next pass
	if err == nil && res.OK {
		n.report(was, known)
	}
	return err
}

// report logs the changes that operators should know about.
func (n *datacenterSync) report(was *catalog.Datacenters, known []catalog.Datacenter) {
	now := &catalog.Datacenters{Known: known}
	for _, d := range known {
		old := was.Find(d.Name)
		if old == nil {
			n.log.Info("datacenter found", "datacenter", d.Name, "servers", d.Servers)
			old = &catalog.Datacenter{}
		}
		for _, o := range d.Others {
			if slices.ContainsFunc(old.Others, func(p catalog.OtherServer) bool { return p.Name == o.Name && p.Lineage == o.Lineage }) {
				continue
			}
			text := "a server has the data of an earlier history of its datacenter and is not asked"
			if o.Leader != "" {
				text = "two clusters use the name of one datacenter; the second is not asked"
			}
			n.log.Error(text, "datacenter", d.Name, "history", d.Lineage.String()[:8], "server", o.Name, "its_history", o.Lineage.String()[:8], "its_leader", o.Leader)
		}
	}
	if was != nil {
		for _, d := range was.Known {
			if now.Find(d.Name) == nil && d.Name != catalog.Fold(n.home) {
				n.log.Info("datacenter removed: all of its servers have left", "datacenter", d.Name)
			}
		}
	}
}

// desired returns the list of datacenters that the catalog should have.
func (n *datacenterSync) desired(was *catalog.Datacenters, members []gossip.Member) []catalog.Datacenter {
	seen := map[string]*gossipView{}
	for i := range members {
		m := &members[i]
		dc := catalog.Fold(m.Datacenter)
		if !m.Server || dc == catalog.Fold(n.home) || catalog.ValidServiceName(dc) != nil {
			continue
		}
		if seen[dc] == nil {
			seen[dc] = &gossipView{}
		}
		seen[dc].add(m)
	}
	var list []catalog.Datacenter
	var surplus []string
	distances := n.Distances()
	update := func(d catalog.Datacenter) {
		s := seen[d.Name]
		delete(seen, d.Name)
		if d.Servers = s.servers(d.Servers); len(d.Servers) == 0 {
			return
		}
		if len(list) == catalog.MaxDatacenters {
			surplus = append(surplus, d.Name)
			return
		}

		if d.Lineage == (catalog.Lineage{}) {
			d.Lineage = n.Held(d.Name)
		}
		d.RTT = stableRTT(d.RTT, distances[d.Name])
		d.Lineage, d.Others = n.lineages.resolve(&d)
		list = append(list, d)
	}
	if was != nil {
		for _, d := range was.Known { // known ones take precedence if there are too many
			if d.Name != catalog.Fold(n.home) { // a snapshot from another datacenter can list this one
				update(d)
			}
		}
	}
	for dc := range seen {
		update(catalog.Datacenter{Name: dc})
	}
	n.reportSurplus(surplus)

	slices.SortFunc(list, func(a, b catalog.Datacenter) int {
		return cmp.Or(boolCompare(a.RTT == 0, b.RTT == 0), cmp.Compare(a.RTT, b.RTT), cmp.Compare(a.Name, b.Name))
	})
	return list
}

// reportSurplus logs the datacenters that find no room in the list, whenever they change.
func (n *datacenterSync) reportSurplus(names []string) {
	slices.Sort(names)
	if len(names) > 0 && !slices.Equal(names, n.surplus) {
		n.log.Error("too many datacenters; these are not asked", "datacenters", names, "limit", catalog.MaxDatacenters,
			"remedy", "remove the servers of a dead datacenter with `muster force-leave -wan NODE.DATACENTER`")
	}

	n.surplus = names
}

// boolCompare orders false before true.
func boolCompare(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// stableRTT returns the round-trip time to sort by. It keeps the old value unless the new one differs by more than a
// quarter and by more than 0.5 ms. Otherwise datacenters at a similar distance would keep swapping places.
func stableRTT(was, now time.Duration) time.Duration {
	if now == 0 || was != 0 && (now-was).Abs() <= max(was/4, 500*time.Microsecond) {
		return was
	}
	return now.Round(time.Microsecond)
}

// gossipView is what gossip knows about the servers of one datacenter.
type gossipView struct {
	alive   bool     // at least one is alive
	present []string // names of those that have not left
	left    []string
}

func (s *gossipView) add(m *gossip.Member) {
	if m.Status == gossip.Left {
		s.left = append(s.left, m.Name)
		return
	}
	s.present = append(s.present, m.Name)
	s.alive = s.alive || m.Status == gossip.Alive && !m.Remembered
}

// servers returns the servers that have not left, given the previous list. While one is alive, gossip is authoritative.
// Otherwise it may have forgotten failed servers, so these count until they are known to have left.
func (s *gossipView) servers(was []string) []string {
	if s == nil {
		return was
	}
	all := slices.Clone(s.present)
	if !s.alive {
		for _, name := range was {
			if !slices.Contains(s.left, name) && !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
	}
	slices.Sort(all)
	return all
}
