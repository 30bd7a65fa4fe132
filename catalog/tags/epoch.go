package tags

import (
	"slices"
	"strings"

	"muster/catalog"
)

// Suppose that db1 crashes, db2 is promoted, and db1 boots with its old configuration. Both now claim the tag. If db2 is
// then away for a few seconds, the other rules would give the tag to db1, which lacks every write since the failover.
//
// No check can tell db1 from an equal, such as a node of Galera, which should get the tag. Both claim the role beside a
// healthy holder, and both may deny it at times. So the user says which kind of service it is, with single_primary.
//
// With that key, each new holder begins an epoch. All other instances are behind until they are seen as replicas, and so
// is any instance that appears during the epoch. The epoch is stored in every row, because the holder's own row may be
// deleted at any time: an agent with leave_on_terminate deletes it whenever it stops.

// InEpoch returns those instances whose rows must change to follow the current epoch of a role. members are all instances
// whose rule has single_primary. holder is nil if no row holds the tag, and need not be one of the members.
func InEpoch(members []*Claimant, holder *Claimant) (changed []*catalog.Instance) {
	epoch := currentEpoch(members, holder)
	if epoch == (catalog.Epoch{}) {
		return nil // nobody has had the tag, so the first claim wins
	}

	for _, m := range members {
		isHolder := epoch.SameHolder(m.ownEpoch())

		rule := m.Rule
		if !rule.Epoch.SameHolder(epoch) {
			rule.Behind = true
		}
		rule.Epoch = epoch
		if isHolder || m.isReplicaIn(epoch) {
			rule.Behind = false
		}

		switch {
		case isHolder && holder == nil:
			// The holder's row was deleted and is back, so it resumes its place. A new grant would make a promotion look
			// outdated that happened meanwhile, and is reported only later.
			changed = append(changed, withTag(withRule(m.Instance, rule), rule.Tag, m.Claims(), epoch.Index))
		case rule != m.Rule:
			changed = append(changed, withRule(m.Instance, rule))
		}
	}
	return changed
}

// currentEpoch returns the epoch of the holder, or else the newest one that a row remembers.
func currentEpoch(members []*Claimant, holder *Claimant) (epoch catalog.Epoch) {
	if holder != nil {
		return holder.ownEpoch()
	}

	for _, m := range members {
		if m.Rule.Epoch.Index > epoch.Index {
			epoch = m.Rule.Epoch
		}
	}
	return epoch
}

// ownEpoch returns the epoch that has the instance as its holder. An epoch outlives the rows that have these names, so
// it gets copies.
func (c *Claimant) ownEpoch() catalog.Epoch {
	return catalog.Epoch{
		Node: strings.Clone(c.Instance.Node), NodeID: strings.Clone(c.NodeID), ID: strings.Clone(c.Instance.ID), Index: c.heldIndex,
	}
}

// WithMarksOf returns an instance with the epochs and marks that it had in another row, before its node was renamed.
func WithMarksOf(before, i *catalog.Instance) *catalog.Instance {
	for _, was := range before.TagRules {
		rule := i.TagRule(was.Tag)
		rule.Epoch = was.Epoch
		rule.Behind = was.Behind
		i = withRule(i, rule)
	}
	return i
}

// isReplicaIn reports whether an instance's row shows that it has been a replica during an epoch.
func (c *Claimant) isReplicaIn(epoch catalog.Epoch) bool {
	if c.Rule.Denies() {
		return c.reports() // the last report of an agent that is away may be older than the epoch
	}

	// The servers miss a denial while they are down. The promotion that follows it says when the denial happened.
	return c.Rule.Promoted && c.Rule.DeniedIndex >= epoch.Index
}

// withoutBehind returns the rivals that may succeed the holder.
func withoutBehind(rivals []*Claimant) []*Claimant {
	return slices.DeleteFunc(slices.Clone(rivals), func(r *Claimant) bool { return r.Rule.Behind })
}
