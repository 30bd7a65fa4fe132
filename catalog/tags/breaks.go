package tags

import (
	"muster/catalog"
	"muster/catalog/health"
)

// A break is a time in which the check of a holder's rule does not pass. It may be a demotion, a crash, a restart or an
// error reply, and the check cannot always tell which. So a break alone moves no tag: a former primary that still claims
// the role would get it, and keep it. The evidence that the role has moved is the promotion of a rival.
//
// The servers may hear of both in any order, and long after. So the order comes from the indexes that the two agents had
// seen. "Breaks" in catalog/state/DESIGN.md has an example.

// successor returns the rival that has taken the role in a break of the holder's claim, or nil.
func (c Contest) successor(level int) *Claimant {
	if level < catalog.LevelBreaks || c.Holder == nil {
		return nil
	}

	rival := c.newest(func(r *Claimant) bool { return r.Fit() && r.succeeds(c.Holder) })
	if rival != nil {
		return rival
	}

	kept := c.soleKept()
	if kept != nil && kept.succeeds(c.Holder) {
		return kept
	}
	return nil
}

// succeeds reports whether a rival's promotion belongs to the holder's latest break.
func (c *Claimant) succeeds(holder *Claimant) bool {
	if !c.promotedUnder(holder) {
		return false
	}

	// The holder has not passed since its agent learned of the promotion.
	sinceBreak := c.Rule.ClaimIndex > holder.breakIndex()

	switch {
	case !holder.Claims() && holder.Rule.Down:
		return sinceBreak
	case !holder.Claims(): // a switchover may promote first, and demote any time later
		return true
	case holder.isBack():
		// The rival has not denied the role since its agent learned of the return. An older agent does not say.
		beforeReturn := c.Rule.DeniedIndex != 0 && c.Rule.DeniedIndex < holder.Rule.ClaimIndex
		return sinceBreak && beforeReturn
	}
	return false
}

// promotedUnder reports whether a rival was promoted since the holder got the tag. A former primary may have been
// promoted too, but before that.
func (c *Claimant) promotedUnder(holder *Claimant) bool {
	return c.Rule.Promoted && c.Rule.ClaimIndex > holder.heldIndex
}

// breakIndex returns the raft index after which a holder's latest break began.
func (c *Claimant) breakIndex() uint64 { return max(c.Rule.PassedIndex, c.heldIndex) }

// isBack reports whether a holder claims the tag again after a break.
func (c *Claimant) isBack() bool { return c.Rule.ClaimIndex > c.heldIndex }

// BrokenSince reports whether a holder's claim is broken, and may have been since a raft index.
func (c *Claimant) BrokenSince(index uint64) bool { return !c.Claims() && c.breakIndex() <= index }

// brokeWhileAway reports whether a holder's agent has brought a broken claim back from an absence.
func (c *Claimant) brokeWhileAway() bool {
	return c.Node == health.Alive && !c.Claims() && c.breakIndex() < c.nodeIndex
}
