package state

import (
	"slices"

	"muster/catalog"
	"muster/catalog/command"
)

func autopilotRow() descriptor {
	return &singleDescriptor[catalog.Autopilot]{
		rowType: rowType[catalog.Autopilot]{kind: recordAutopilot, name: "autopilot"},
		get:     func(t *tables) *catalog.Autopilot { return t.autopilot },
		set:     func(t *tables, row *catalog.Autopilot) { t.autopilot = row },
	}
}

func applySetAutopilot(t *tx, c *command.SetAutopilot) (command.Result, error) {
	if c.Config.LastContactThreshold < 0 || c.Config.ServerStabilizationTime < 0 {
		return command.Result{}, catalog.Errorf(catalog.Invalid, "autopilot: LastContactThreshold %v and ServerStabilizationTime %v must not be negative",
			c.Config.LastContactThreshold, c.Config.ServerStabilizationTime)
	}
	var old catalog.Autopilot
	if t.autopilot != nil {
		old = *t.autopilot
	}
	if c.CAS && old.ModifyIndex != c.Index {
		return command.Result{}, nil
	}
	next := c.Config
	next.CreateIndex, next.ModifyIndex = t.index, t.index
	if t.autopilot != nil {
		next.CreateIndex = old.CreateIndex
	}
	t.autopilot = &next
	t.notify(watchAutopilot())
	return command.Result{OK: true}, nil
}

// Autopilot returns the autopilot settings, or the defaults if they were never set.
func (s *Snapshot) Autopilot() (catalog.Autopilot, QueryIndex) {
	m := QueryIndex{Index: max(1, s.versionIndex(resRestored)), Changed: s.watch(watchAutopilot())}
	if scalarsOf(s).autopilot == nil {
		return catalog.DefaultAutopilot(), m
	}
	m.Index = max(m.Index, scalarsOf(s).autopilot.ModifyIndex)
	return *scalarsOf(s).autopilot, m
}

func datacentersRow() descriptor {
	return &singleDescriptor[catalog.Datacenters]{
		rowType: rowType[catalog.Datacenters]{kind: recordDatacenters, name: "datacenters"},
		get:     func(t *tables) *catalog.Datacenters { return t.datacenters },
		set:     func(t *tables, row *catalog.Datacenters) { t.datacenters = row },
	}
}

func applySetDatacenters(t *tx, c *command.SetDatacenters) (command.Result, error) {
	if len(c.Known) > catalog.MaxDatacenters {
		return command.Result{}, catalog.Errorf(catalog.TooLarge, "%d datacenters, the limit is %d", len(c.Known), catalog.MaxDatacenters)
	}
	var old catalog.Datacenters
	if t.datacenters != nil {
		old = *t.datacenters
	}
	if old.ModifyIndex != c.Index {
		return command.Result{}, nil
	}
	stopped := slices.DeleteFunc(slices.Clone(old.Stopped), func(s catalog.StoppedFailover) bool {
		return old.Find(s.Datacenter) != nil && !slices.ContainsFunc(c.Known, func(d catalog.Datacenter) bool { return catalog.EqualFold(d.Name, s.Datacenter) })
	})
	t.setDatacenters(c.Known, stopped)
	return command.Result{OK: true}, nil
}

func applySetFailover(t *tx, c *command.SetFailover) (command.Result, error) {
	if err := catalog.ValidServiceName(c.Datacenter); err != nil {
		return command.Result{}, catalog.Errorf(catalog.Invalid, "datacenter: %q is not the name of a datacenter", c.Datacenter)
	}
	if err := catalog.ValidText(c.Reason); err != nil {
		return command.Result{}, err
	}
	old := t.datacenters
	if old == nil { // a list created here would claim that there are no remote datacenters
		return command.Result{}, catalog.Errorf(catalog.Unavailable, "the leader has not listed the datacenters yet; try again")
	}
	stopped := slices.DeleteFunc(slices.Clone(old.Stopped), func(s catalog.StoppedFailover) bool { return catalog.EqualFold(s.Datacenter, c.Datacenter) })
	if c.Stopped {
		if len(stopped) > catalog.MaxDatacenters {
			return command.Result{}, catalog.Errorf(catalog.TooLarge, "%d datacenters are out of failover, which is the limit", len(stopped))
		}
		stopped = append(stopped, catalog.StoppedFailover{Datacenter: catalog.Fold(c.Datacenter), Reason: c.Reason})
	}
	t.setDatacenters(old.Known, stopped)
	return command.Result{OK: true}, nil
}

func (t *tx) setDatacenters(known []catalog.Datacenter, stopped []catalog.StoppedFailover) {
	t.datacenters = &catalog.Datacenters{Known: known, Stopped: stopped, ModifyIndex: t.index}
	t.notify(watchDatacenters())
}

// Datacenters returns the replicated list of remote datacenters. It is nil before level 2.
func (s *Snapshot) Datacenters() (*catalog.Datacenters, QueryIndex) {
	m := QueryIndex{Index: max(1, s.versionIndex(resRestored)), Changed: s.watch(watchDatacenters())}
	if scalarsOf(s).datacenters != nil {
		m.Index = max(m.Index, scalarsOf(s).datacenters.ModifyIndex)
	}
	return scalarsOf(s).datacenters, m
}
