package agent

import (
	"context"
	"errors"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/consensus/gossip"
)

// removeTime is how long the leader may take to see that all servers of a datacenter are given up.
const removeTime = 3 * time.Second

// removeDatacenter gives up all servers of a datacenter, none of which may be alive. Those that gossip has forgotten
// cannot be given up one by one; then the datacenter is taken off the list.
func (a *Agent) removeDatacenter(ctx context.Context, dc string) error {
	if a.wan == nil {
		return catalog.Errorf(catalog.Invalid, "this agent is in no WAN pool: ask a server that has a serf_wan port")
	}
	for _, m := range a.wan.Members() {
		if !catalog.EqualFold(m.Datacenter, dc) || m.Status == gossip.Left {
			continue
		}
		if m.Status != gossip.Failed && !m.Remembered {
			return catalog.Errorf(catalog.Conflict, "%s is alive: stop the servers of %s first", m.Name, dc)
		}
		if err := a.wan.ForceLeave(m.Name, true); err != nil && !errors.Is(err, gossip.ErrUnknownMember) {
			return err
		}
	}
	for end := time.Now().Add(removeTime); ctx.Err() == nil; rest(ctx, 50*time.Millisecond) {
		list := a.agreed()
		if list.Find(dc) == nil {
			return nil
		}
		if time.Now().Before(end) {
			continue
		}
		known := slices.DeleteFunc(slices.Clone(list.Known), func(d catalog.Datacenter) bool { return catalog.EqualFold(d.Name, dc) })
		if _, err := a.forwarder.Apply(ctx, &command.SetDatacenters{Known: known, Index: list.ModifyIndex}); err != nil {
			return err
		}
	}
	return ctx.Err()
}
