package state

import (
	"slices"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/internal/packed"
	"muster/catalog/tags"
)

// keepMarks restores what an instance knew about its epochs, after its registration has moved to a node's new name. A
// registration cannot carry that itself, because the state trusts no sender with it. before may be nil.
func (t *tx) keepMarks(before *catalog.Instance, node string) {
	hasKey := func(r catalog.TagRule) bool { return r.SinglePrimary }
	if before == nil || t.follower || !slices.ContainsFunc(before.TagRules, hasKey) {
		return
	}

	if moved := t.instance(node, before.ID); moved != nil {
		t.putAndSendInstance(tags.WithMarksOf(before, moved))
	}
}

func applyForcePrimary(t *tx, c *command.ForcePrimary) (command.Result, error) {
	if err := command.RequireLevel(c, t.level); err != nil {
		return command.Result{}, err
	}

	i := t.instance(c.Node, c.ID)
	if i == nil {
		return command.Result{}, catalog.Errorf(catalog.NotFound, "the catalog has no instance %q on node %q", c.ID, c.Node)
	}

	heir := tags.NewClaimant(i, c.Tag, t.checksFor(i))
	if err := t.refuseForce(heir, c.Tag); err != nil {
		return command.Result{}, err
	}
	if heir.Holds() {
		return command.Result{OK: true}, nil
	}
	if seen := t.version(resService(i.Name)); seen == nil || seen.Index != c.ServiceIndex {
		return command.Result{}, nil
	}

	t.grant(t.contest(tags.Role{Service: catalog.Fold(i.Name), Tag: catalog.Fold(c.Tag)}), heir)
	return command.Result{OK: true}, nil
}

// refuseForce returns why an instance may not get a tag by force, or nil.
func (t *tables) refuseForce(heir *tags.Claimant, tag string) error {
	i := heir.Instance
	if !heir.Rule.SinglePrimary {
		return catalog.Errorf(catalog.Invalid, "%s on %s has no rule with single_primary for the tag %q", i.ID, i.Node, tag)
	}

	var service []*tags.Claimant
	for other := range t.instances.rows(instancesByService, instancesOf(i.Name)) {
		if other.HasTag(tag) {
			service = append(service, tags.NewClaimant(other, tag, t.checksFor(other)))
		}
	}

	obstacle, holder := tags.ObstacleToForce(heir, tag, service)
	switch obstacle {
	case tags.HealthyHolder:
		return catalog.Errorf(catalog.Conflict,
			"%s on %s is healthy and has the tag %q. Demote or stop that database first", holder.Instance.ID, holder.Instance.Node, tag)
	case tags.NoClaim:
		return catalog.Errorf(catalog.Conflict,
			"%s on %s does not claim the tag %q, because the tag's check does not pass. Start or promote the database first",
			i.ID, i.Node, tag)
	case tags.InMaintenance:
		return catalog.Errorf(catalog.Conflict, "%s on %s is in maintenance. End the maintenance first", i.ID, i.Node)
	case tags.Unfit:
		return catalog.Errorf(catalog.Conflict,
			"%s on %s is not healthy, or its agent does not report to the servers. muster why shows the reason", i.ID, i.Node)
	}
	return nil
}

// SinglePrimaryGaps returns the roles for which only some instances have single_primary. It ignores ACLs.
func (s *Snapshot) SinglePrimaryGaps() []tags.Gap {
	return tags.Gaps(slices.Collect(tablesOf(s).instances.rows(instancesWithTagRules, nil)))
}

// HasSinglePrimary reports whether any instance has a rule with single_primary. It ignores ACLs.
func (s *Snapshot) HasSinglePrimary() bool { return tablesOf(s).hasSinglePrimary() }

func (t *tables) hasSinglePrimary() bool {
	for row := range t.instances.packed.rows(instancesWithTagRules, nil) {
		for _, rule := range packed.TagRulesOf(row) {
			if rule.SinglePrimary {
				return true
			}
		}
	}
	return false
}
