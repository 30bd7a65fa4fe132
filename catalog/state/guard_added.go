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
	seen := map[string]bool{} // owners of added checks
	for _, added := range c.Checks {
		if added == nil || added.Origin() != catalog.FromRegistration || seen[added.ServiceID] {
			continue
		}
		if old := t.check(c.Node.Name, added.ID); old != nil && old.ServiceID == added.ServiceID {
			continue
		}
		seen[added.ServiceID] = true

		for _, i := range t.trackingFailures(c, added.ServiceID) {
			if t.passedBeforeEntry(i, added.ServiceID == "") {
				ids = append(ids, i.ID)
			}
		}
	}

	slices.Sort(ids)
	return slices.Compact(ids)
}

// trackingFailures returns the stored instances that a check of an owner covers, and whose guards track failures once a
// registration has applied.
func (t *tx) trackingFailures(c *command.Register, owner string) (found []*catalog.Instance) {
	tracks := func(g *catalog.Guard) bool { return g != nil && g.TracksFailures() }

	covered := instancesOn(c.Node.Name)
	if owner != "" {
		covered = instanceOn(c.Node.Name, owner)
	}
	for row := range t.instances.packed.rows(instancesWithGuards, covered) {
		i := t.sharedInstance(row)
		replaced := c.Instance != nil && c.Instance.ID == i.ID
		if !replaced && tracks(i.Guard) {
			found = append(found, i)
		}
	}

	if c.Instance == nil || !tracks(c.Instance.Guard) {
		return found
	}
	if owner == "" || owner == c.Instance.ID {
		if stored := t.instance(c.Node.Name, c.Instance.ID); stored != nil {
			found = append(found, stored)
		}
	}
	return found
}

// passedBeforeEntry is [health.HasPassed] for the rows that are older than the current log entry. One entry may register
// a new instance check by check, as a transaction does, and nobody has seen that instance healthy.
func (t *tx) passedBeforeEntry(i *catalog.Instance, byNodeCheck bool) bool {
	if i.CreateIndex == t.index || !catalog.Worst(t.checksFor(i)).Healthy() {
		return false
	}
	if byNodeCheck && t.hadCheckBeforeEntry(i.Node, "") {
		return true
	}
	return t.hadCheckBeforeEntry(i.Node, i.ID)
}

// hadCheckBeforeEntry reports whether an instance, or with an empty owner a node, has a check that is older than the entry
// and can show that it works. The entry counts those checks once, and its later writes adjust the count.
func (t *tx) hadCheckBeforeEntry(node, owner string) bool {
	at := placeOf(node, owner)
	if _, known := t.memo.earlierChecks[at]; !known {
		remember(&t.memo.earlierChecks, at, 0)
		for c := range t.checks.rows(checksByOwner, checksOf(node, owner)) {
			t.adjustEarlierChecks(c, 1)
		}
	}
	return t.memo.earlierChecks[at] > 0
}

// adjustEarlierChecks adds a check to the count of its owner, or takes it away. c may be nil.
func (t *tx) adjustEarlierChecks(c *catalog.Check, by int) {
	if c == nil || c.CreateIndex == t.index || len(t.memo.earlierChecks) == 0 {
		return
	}

	at := placeOf(c.Node, c.ServiceID)
	if _, known := t.memo.earlierChecks[at]; known && health.HasPassed([]*catalog.Check{c}, true) {
		t.memo.earlierChecks[at] += by
	}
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
