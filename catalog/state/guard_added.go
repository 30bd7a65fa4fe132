package state

import (
	"slices"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

// This file makes guards count a check that is added to a working instance; see [health.HasPassed].
//
// A new check is critical from its registration, before any probe. That takes the instance out, so the failure counts
// in the same entry. If it counted only at the first failed probe, a check that is rolled out everywhere would empty the
// name until then.

// withProvenInstances returns a registration with its field Proven filled in. A follower does not know the cluster's
// level, so it uses the list that its server has made.
func (t *tx) withProvenInstances(cmd command.Command) command.Command {
	c, is := cmd.(*command.Register)
	if !is || t.follower || t.level < catalog.LevelAddedChecks {
		return cmd
	}

	proven := t.provenInstances(c)
	if slices.Equal(proven, c.Proven) {
		return c
	}

	filled := *c
	filled.Proven = proven
	return &filled
}

// provenInstances returns the sorted IDs of the guarded instances that a registration adds a check to, and that have
// passed another one.
func (t *tx) provenInstances(c *command.Register) (ids []string) {
	for _, added := range c.Checks {
		if added == nil || added.Origin() != catalog.FromRegistration {
			continue
		}
		if old := t.check(c.Node.Name, added.ID); old != nil && old.ServiceID == added.ServiceID {
			continue
		}

		covered := instancesOn(c.Node.Name)
		if added.ServiceID != "" {
			covered = instanceOn(c.Node.Name, added.ServiceID)
		}
		for i := range t.instances.rows(byID, covered) {
			guard := i.Guard
			if c.Instance != nil && c.Instance.ID == i.ID {
				guard = c.Instance.Guard
			}
			if guard != nil && guard.TracksFailures() && t.passedBeforeEntry(i, added.ServiceID == "") {
				ids = append(ids, i.ID)
			}
		}
	}

	slices.Sort(ids)
	return slices.Compact(ids)
}

// passedBeforeEntry is [health.HasPassed] for the rows that are older than the current log entry. One entry may register
// a new instance check by check, as a transaction does, and nobody has seen that instance healthy.
func (t *tx) passedBeforeEntry(i *catalog.Instance, byNodeCheck bool) bool {
	checks := t.checksFor(i)
	if i.CreateIndex == t.index || !catalog.Worst(checks).Healthy() {
		return false
	}

	older := slices.DeleteFunc(checks, func(c *catalog.Check) bool { return c.CreateIndex == t.index })
	return health.HasPassed(older, byNodeCheck)
}

// countAddedFailures counts a failure for each proven instance that is critical after its registration.
func (t *tx) countAddedFailures(c *command.Register) {
	for _, id := range c.Proven {
		i := t.instance(c.Node.Name, id)
		if i == nil || i.Guard == nil || catalog.Worst(t.checksFor(i)) != catalog.Critical {
			continue
		}

		t.rulesLevel = max(t.rulesLevel, catalog.LevelAddedChecks)
		t.recordTransition(i, health.StatusChange{From: catalog.Passing, To: catalog.Critical})
	}
}
