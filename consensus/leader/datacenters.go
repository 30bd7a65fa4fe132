package leader

import (
	"context"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// WAN is a leader's view of the other datacenters.
type WAN struct {
	// Members returns the servers of all datacenters, including pruned ones, and a channel that is closed when they
	// change.
	Members func() ([]gossip.Member, <-chan struct{})
	// Distances returns the median round-trip time to each datacenter's servers, by folded name.
	Distances func() map[string]time.Duration
	// Held returns the history of this server's copy of a datacenter, or zero. It is used until the catalog records a
	// history for that datacenter.
	Held func(dc string) catalog.Lineage
	// Greet asks a server of another datacenter which catalog it holds.
	Greet func(ctx context.Context, dc, addr string) (Greeting, error)
}

// datacenterSync keeps the catalog's list of datacenters in sync with the WAN pool, while this server leads. All agents
// follow that list, so a datacenter exists for all of them or for none.
type datacenterSync struct {
	*WAN
	home     string
	applier  applier
	snapshot func() *state.Snapshot
	log      *slog.Logger

	histories histories
}

const (
	// datacenterMinInterval is the minimum time between two passes, because member changes come in bursts.
	datacenterMinInterval = 50 * time.Millisecond
	// datacenterInterval is how often distances and histories are checked.
	datacenterInterval = 10 * time.Second
	// greetInterval is the minimum time between two polls of all servers.
	greetInterval = time.Second
)

// run updates the list when members change, and at intervals, until ctx ends.
func (n *datacenterSync) run(ctx context.Context) {
	heard := make(chan map[string]Greeting)
	var polls sync.WaitGroup
	defer polls.Wait()
	polls.Go(func() { n.poll(ctx, heard) })
	for failing := false; ctx.Err() == nil; {
		members, membersChanged := n.Members()
		snap := n.snapshot()
		historyChanged := snap.HistoryChanged()
		now, mark := snap.Datacenters()
		pause := datacenterInterval
		if snap.Level() >= datacentersLevel {
			if err := n.commit(ctx, now, n.desired(now, members, time.Now())); err != nil {
				if !failing && ctx.Err() == nil {
					n.log.Warn("cannot bring the list of datacenters up to date, trying again", "error", err)
				}
				failing, pause, membersChanged, mark.Changed = true, retryInterval, nil, nil
			} else {
				failing = false
			}
		}
		if len(n.histories.pending) > 0 { // a choice is waiting for historyDebounce
			pause = min(pause, greetInterval)
		}
		if wait.Sleep(ctx, datacenterMinInterval) != nil {
			return
		}
		select {
		case <-ctx.Done():
		case <-membersChanged:
		case <-historyChanged:
		case <-mark.Changed:
		case n.histories.greetings = <-heard:
		case <-time.After(pause):
		}
	}
}

// poll collects the servers' histories at intervals. It has its own goroutine, so that silent servers do not delay run.
func (n *datacenterSync) poll(ctx context.Context, heard chan<- map[string]Greeting) {
	for ctx.Err() == nil {
		members, membersChanged := n.Members()
		select {
		case heard <- greetAll(ctx, n.home, members, n.Greet):
		case <-ctx.Done():
		}
		_ = wait.Sleep(ctx, greetInterval) // the loop checks ctx
		select {
		case <-ctx.Done():
		case <-membersChanged:
		case <-time.After(datacenterInterval - greetInterval):
		}
	}
}

// datacentersLevel is the catalog level that introduced the list of datacenters.
const datacentersLevel = 2

// commit writes the list to the catalog if it has changed.
func (n *datacenterSync) commit(ctx context.Context, was *catalog.Datacenters, known []catalog.Datacenter) error {
	c := &command.SetDatacenters{Known: known}
	if was != nil {
		if c.Index = was.ModifyIndex; len(known) == len(was.Known) && (len(known) == 0 || reflect.DeepEqual(known, was.Known)) {
			return nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	res, err := n.applier.Apply(ctx, c) // if it is not OK, an operator changed the list, which triggers the next pass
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
