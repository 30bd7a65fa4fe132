package services

import (
	"context"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
)

// historyPatience limits the wait for the servers' history. An explanation must not depend on them.
const historyPatience = time.Second

// addTimes takes from the servers' history when the checks of other hosts began to fail. Where the history is out of
// reach or lacks the event, a check keeps only its index.
func addTimes(ctx context.Context, agent *client.Client, e *api.Explanation) {
	ctx, cancel := context.WithTimeout(ctx, historyPatience)
	defer cancel()
	for _, n := range e.Names {
		if e.Stale || n.Service == "" || len(n.Datacenters) > 0 || !slices.ContainsFunc(n.Considered, lacksTimes) {
			continue
		}
		history, err := agent.History(ctx, client.HistoryFilter{Service: n.Service}, client.Query{Datacenter: e.Agent.CopyOf})
		if err != nil {
			return
		}
		for i := range n.Considered {
			dateChecks(&n.Considered[i], history.Events)
		}
	}
}

func lacksTimes(c api.ExplainedInstance) bool { return slices.ContainsFunc(c.Checks, lacksTime) }

func lacksTime(c api.ExplainedCheck) bool { return c.Against && c.Since == nil && !c.Uncommitted }

// dateChecks sets Since from an instance's last event. The history follows the check that decides an instance's status.
// So it dates the only failing check, or any check that has not changed since.
func dateChecks(c *api.ExplainedInstance, events []api.HistoryEvent) {
	last := lastEventOf(c, events)
	if last == nil || last.Status != c.Status {
		return
	}
	against := 0
	for _, check := range c.Checks {
		if check.Against {
			against++
		}
	}
	began := last.Was == nil || last.Was.Status != last.Status
	for i := range c.Checks {
		if check := &c.Checks[i]; lacksTime(*check) && (against == 1 || check.ModifyIndex <= last.Index) {
			check.Since = new(last.Time.Local())
			check.OrBefore = !began || against > 1 || check.ModifyIndex < last.Index
		}
	}
}

// lastEventOf returns an instance's last event. It is nil if there is none, or if later ones may be missing.
func lastEventOf(c *api.ExplainedInstance, events []api.HistoryEvent) *api.HistoryEvent {
	for i, e := range slices.Backward(events) {
		ofInstance := e.Kind == api.HistoryInstance && e.Name == c.ID && catalog.EqualFold(e.Node, c.Node)
		switch {
		case e.Action == api.ActionGap && (ofInstance || e.Name == ""):
			return nil
		case ofInstance:
			return &events[i]
		}
	}
	return nil
}
