package tags

import (
	"cmp"

	"muster/catalog"
	"muster/catalog/health"
)

// Claimant is an instance with a rule for a role, and has all that the decisions read. A [Contest] has only those that
// claim the role, and a holder whose claim is broken.
type Claimant struct {
	Instance *catalog.Instance
	Rule     catalog.TagRule
	Status   catalog.Status
	// Node is the condition of its node. A node without an agent is alive.
	Node catalog.Condition
	// FailedIndex is the raft index since which a check has failed, its claim has been broken, or its agent has not
	// reported. Otherwise it is 0. New output of the check moves it forward, which only makes a rival wait.
	FailedIndex uint64
	// Kept says that it is critical, and a guard keeps it in the answers. The caller of [NewClaimant] sets it.
	Kept bool
	// NodeID is the ID of its node, or empty. Only [InEpoch] reads it, and its caller sets it.
	NodeID string

	nodeIndex uint64 // since which its node has had that condition
	heldIndex uint64 // since which it is the holder, or 0
	confirmed bool   // a registered check has failed, and that is more than a short restart
}

// NewClaimant reduces an instance's rows. checks are those of its node and its own.
func NewClaimant(i *catalog.Instance, tag string, checks []*catalog.Check) *Claimant {
	c := &Claimant{Instance: i, Rule: i.TagRule(tag), Status: catalog.Worst(checks), Node: health.Alive}
	c.heldIndex = heldIndex(i, tag)
	if c.Holds() && !c.Claims() {
		c.FailedIndex = c.breakIndex()
	}

	for _, k := range checks {
		failed := false
		switch k.Origin() {
		case catalog.FromLiveness:
			c.Node = cmp.Or(health.NodeCondition(k), health.Alive)
			c.nodeIndex = k.ModifyIndex
			failed = !c.reports()
		case catalog.FromRegistration:
			failed = k.Status == catalog.Critical && k.Condition != health.Pending
			c.confirmed = c.confirmed || failed && health.Confirmed(k)
		}
		if failed && (c.FailedIndex == 0 || k.ModifyIndex < c.FailedIndex) {
			c.FailedIndex = k.ModifyIndex
		}
	}
	return c
}

// Claims reports whether the conditions of the instance's rule hold.
func (c *Claimant) Claims() bool { return c.Rule.ClaimIndex != 0 }

// Holds reports whether the instance is the holder. It has the tag only while it claims it too.
func (c *Claimant) Holds() bool { return c.heldIndex != 0 }

// Fit reports whether the instance may gain the tag. The claim of an agent that does not report may be outdated.
func (c *Claimant) Fit() bool { return c.Claims() && c.Status.Healthy() && health.Reports(c.Node) }

// reports reports whether the instance's rule is known to pass now.
func (c *Claimant) reports() bool { return c.Node == health.Alive }

// Heard reports whether the instance's agent can tell of a failure, by raft or by gossip, and has lost no session.
func (c *Claimant) Heard() bool { return c.reports() || c.Node == health.Announcing }

// PromotedAfter reports whether the claim began with a promotion after a raft index. A promotion that an agent brings
// back from an absence does not count, because its time is unknown.
func (c *Claimant) PromotedAfter(index uint64) bool {
	return c.Rule.Promoted && c.Rule.ClaimIndex > max(index, c.nodeIndex)
}

// Contest is all the claims to a role.
type Contest struct {
	Role
	Holder *Claimant // nil if there is none
	Rivals []*Claimant
}

// Wait says when a rival gets the tag. The leader keeps the times.
type Wait int

// The waits.
const (
	// Never means that the tag stays where it is, until the rows change.
	Never Wait = iota
	// AtOnce needs no wait.
	AtOnce
	// AfterGrace waits as long as a session outlives the failure of its node.
	AfterGrace
	// AfterReturnTime waits as long as an agent may need to return from an outage of the servers.
	AfterReturnTime
	// AfterAnnouncement waits until the holder's agent, which reaches no server, announces by gossip that the instance
	// has failed or resigned. The grace follows.
	AfterAnnouncement
)

// Decide returns who gets the tag, and when, by the rules of a level. The heir is nil exactly with [Never].
//
// A rival may be a former primary, and a new holder keeps the tag. So the tag moves at once only on evidence that the role
// has moved.
func (c Contest) Decide(level int) (heir *Claimant, wait Wait) {
	c.Rivals = withoutBehind(c.Rivals)

	if successor := c.successor(level); successor != nil {
		return successor, AtOnce
	}
	if c.Holder != nil && c.Holder.Fit() {
		return nil, Never
	}

	heir = c.next(level)
	switch {
	case heir == nil:
		return nil, Never
	case level < catalog.LevelRoles, c.Holder == nil, c.Holder.Status == catalog.Maintenance:
		return heir, AtOnce
	case c.Holder.FailedIndex == 0: // it only has a new check
		return nil, Never
	}
	if promoted := c.newest(c.replacesHolder); promoted != nil {
		return promoted, AtOnce
	}

	switch holder := c.Holder; {
	case holder.Node == health.Dead && heir.nodeIndex < holder.nodeIndex:
		return heir, AfterGrace
	case !holder.Heard(): // both were away, or it is on its way back
		return heir, AfterReturnTime
	case holder.brokeWhileAway(): // a promoted rival may be on its way back
		return heir, AfterReturnTime
	case holder.confirmed, !holder.Claims():
		return heir, AfterGrace
	case holder.Node == health.Announcing: // its sessions stay too
		return heir, AfterAnnouncement
	}
	return nil, Never // the failure may be a short restart
}

// next returns the rival that is first in line, or nil.
func (c Contest) next(level int) *Claimant {
	if level >= catalog.LevelBreaks && c.Holder != nil {
		promoted := c.newest(func(r *Claimant) bool { return r.Fit() && r.promotedUnder(c.Holder) })
		if promoted != nil {
			return promoted
		}
	}

	heir := c.newest((*Claimant).Fit)
	if heir == nil && level >= catalog.LevelRoles {
		return c.soleKept()
	}
	return heir
}

// replacesHolder reports whether a rival was promoted since the holder failed.
func (c Contest) replacesHolder(rival *Claimant) bool {
	return rival.Fit() && rival.PromotedAfter(c.Holder.FailedIndex)
}

// newest returns the accepted rival with the newest claim, or nil. Among equals it is the first.
func (c Contest) newest(accept func(*Claimant) bool) (found *Claimant) {
	for _, r := range c.Rivals {
		if accept(r) && (found == nil || r.Rule.ClaimIndex > found.Rule.ClaimIndex) {
			found = r
		}
	}
	return found
}

// soleKept returns the rival that a guard keeps, if no other instance in service is known to claim the tag now.
func (c Contest) soleKept() (sole *Claimant) {
	claimsNow := func(c *Claimant) bool {
		return c != nil && c.Claims() && c.reports() && c.Status != catalog.Maintenance
	}
	if claimsNow(c.Holder) {
		return nil
	}
	for _, r := range c.Rivals {
		if !claimsNow(r) {
			continue
		}
		if sole != nil || !r.Kept {
			return nil
		}
		sole = r
	}
	return sole
}
