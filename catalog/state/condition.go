package state

import (
	"slices"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

// withStorableConditions returns a command without the conditions that do not fit their checks. A follower stores
// what its server stored.
func (t *tx) withStorableConditions(cmd command.Command) command.Command {
	unknown := func(id string, status catalog.Status, is catalog.Condition) bool {
		return is != "" && !t.follower && !health.Storable(t.level, id, status, is)
	}
	switch c := cmd.(type) {
	case *command.SetStatus:
		if unknown(c.CheckID, c.Status, c.Condition) {
			plain := *c
			plain.Condition = ""
			return &plain
		}
	case *command.Register:
		// The status of a check with observers is not the registered one.
		dropped := func(k *catalog.Check) bool {
			return k != nil && (unknown(k.ID, k.Status, k.Condition) || k.Condition != "" && k.Definition != nil)
		}
		if !slices.ContainsFunc(c.Checks, dropped) {
			return c
		}
		plain := *c
		plain.Checks = slices.Clone(c.Checks)
		for i, k := range plain.Checks {
			if dropped(k) {
				row := *k
				row.Condition = ""
				plain.Checks[i] = &row
			}
		}
		return &plain
	}
	return cmd
}

// setCondition gives a check only the condition and the cause of its new version. It moves no index, because followers
// of older releases see no change and must keep the same indexes. It wakes the node's watchers, so that aliases follow.
// For a new grade it wakes those of the service too, so that cached DNS answers end.
func (t *tx) setCondition(old, next *catalog.Check) {
	if old.Condition == next.Condition && old.LateCause == next.LateCause {
		return
	}

	c := *old
	c.Condition = next.Condition
	c.LateCause = next.LateCause
	put(t, &t.checks, &c)
	t.noteHealth(&c)
	t.notify(watchResource(resNode(c.Node)))
	if health.GradeOf(old) != health.GradeOf(&c) {
		t.notify(watchResource(resService(c.ServiceName)))
	}
	t.endSessionsOfFailed(&c)
}
