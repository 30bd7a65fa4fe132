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
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// Abroad is how a leader sees other datacenters.
type Abroad struct {
	// Members returns the servers of all datacenters, those that were pruned included, and a channel that is closed when that changes.
	Members func() ([]gossip.Member, <-chan struct{})
	// Distances are the median round trips to the servers of datacenters, by folded name.
	Distances func() map[string]time.Duration
	// Held returns the history of the copy that this server answers from for a datacenter, zero if there is none. It
	// counts until the datacenter has a history in the catalog.
	Held func(dc string) catalog.Lineage
	// Greet asks the server of another datacenter at an address whose catalog it has.
	Greet func(ctx context.Context, dc, addr string) (Greeting, error)
}

// neighbours keeps the list of datacenters in the catalog in line with what this server sees while it leads. All agents
// follow that list, so a datacenter is there for all of them or for none.
type neighbours struct {
	*Abroad
	home     string
	applier  applier
	snapshot func() *state.Snapshot
	log      *slog.Logger

	histories histories
}

const (
	// neighboursPause is the least time between two looks: news of members come in bursts.
	neighboursPause = 50 * time.Millisecond
	// neighboursEvery is how often distances and histories are looked at.
	neighboursEvery = 10 * time.Second
	// greetPause is the least time between two questions to all servers.
	greetPause = time.Second
)

// run looks whenever members change, and at intervals, until ctx ends.
func (n *neighbours) run(ctx context.Context) {
	heard := make(chan map[string]Greeting)
	var asking sync.WaitGroup
	defer asking.Wait()
	asking.Go(func() { n.ask(ctx, heard) })
	for failing := false; ctx.Err() == nil; {
		members, met := n.Members()
		snap := n.snapshot()
		levelled := snap.HistoryChanged()
		now, mark := snap.Datacenters()
		pause := neighboursEvery
		if snap.Level() >= datacentersLevel {
			if err := n.tell(ctx, now, n.look(now, members, time.Now())); err != nil {
				if !failing && ctx.Err() == nil {
					n.log.Warn("cannot bring the list of datacenters up to date, trying again", "error", err)
				}
				failing, pause, met, mark.Changed = true, retryPause, nil, nil
			} else {
				failing = false
			}
		}
		if len(n.histories.pending) > 0 { // time alone may decide
			pause = min(pause, greetPause)
		}
		if !wait(ctx, time.After(neighboursPause)) {
			return
		}
		select {
		case <-ctx.Done():
		case <-met:
		case <-levelled:
		case <-mark.Changed:
		case n.histories.heard = <-heard:
		case <-time.After(pause):
		}
	}
}

// ask has servers tell their histories, at intervals. Silent ones must not hold up what run does.
func (n *neighbours) ask(ctx context.Context, heard chan<- map[string]Greeting) {
	for ctx.Err() == nil {
		members, met := n.Members()
		select {
		case heard <- greetAll(ctx, n.home, members, n.Greet):
		case <-ctx.Done():
		}
		wait(ctx, time.After(greetPause))
		select {
		case <-ctx.Done():
		case <-met:
		case <-time.After(neighboursEvery - greetPause):
		}
	}
}

// datacentersLevel is the level from which there is a list of datacenters.
const datacentersLevel = 2

// tell writes a list that is news into the catalog.
func (n *neighbours) tell(ctx context.Context, was *catalog.Datacenters, known []catalog.Datacenter) error {
	c := &command.SetDatacenters{Known: known}
	if was != nil {
		if c.Index = was.ModifyIndex; len(known) == len(was.Known) && (len(known) == 0 || reflect.DeepEqual(known, was.Known)) {
			return nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, deedTime)
	defer cancel()
	res, err := n.applier.Apply(ctx, c) // not OK: an operator was quicker, and the next look is at once
	if err == nil && res.OK {
		n.report(was, known)
	}
	return err
}

// report tells of what people should know.
func (n *neighbours) report(was *catalog.Datacenters, known []catalog.Datacenter) {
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
