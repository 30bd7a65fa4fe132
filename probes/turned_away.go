package probes

import (
	"cmp"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/state"
)

// A database that is full, or refuses the check's login, turns the probe away. Its callers often still work, because
// they have pooled connections and other accounts. If that were a failure, a full primary would lose its name, and a
// password that changes before its file would empty all names. So the check keeps its status.
//
// But a role must not be kept against better evidence. Operators fence a primary by refusing logins, or give up on a
// full one, and promote a replica. If the name stayed, writes would go to the old primary, and be lost.

// judgeTurnedAway returns what the result of a probe that was turned away counts as: a failure, or still nothing.
func (c *check) judgeTurnedAway(res Result) Result {
	isTag := catalog.IsTagCheck(c.def.ID)
	v := c.current()

	switch {
	case v.status != catalog.Critical:
		if !c.mustYieldRole() {
			return res
		}
		res.Output += "\n(this counts as a failure, because another instance may have the role now)"
	case isTag && !v.unconfirmed():
		// A failure would erase the replica's last denial, and its promotion would then look like a restart.
		return res
	}

	res.Status = catalog.Critical
	res.Unanswered = isTag
	return res
}

// reportTurnedAway reports the status that a health check keeps, so that all hosts see the cause. A fast check that is
// turned away twice in a row is slow. So a full replica leaves DNS if enough others are better, and no name gets empty.
func (c *check) reportTurnedAway(res Result, isRepeated bool) {
	if catalog.IsTagCheck(c.def.ID) {
		return // a report would renew the claim
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		return
	}

	now := time.Now()
	if c.thresholds.fast && isRepeated {
		c.slowness.turnedAway(now)
	}

	c.output = res.Output
	c.reportOrLog("", c.output, now)
}

// mustYieldRole reports whether the catalog speaks against the role that a check has last seen.
func (c *check) mustYieldRole() bool {
	if !c.runner.hasCurrentState() {
		return false
	}

	snap := c.runner.cfg.State.Snapshot()
	own := snap.Instance(c.runner.cfg.Node, c.def.ServiceID)
	asksPrimary := c.def.Database().Role == catalog.RolePrimary

	if !catalog.IsTagCheck(c.def.ID) {
		return asksPrimary && own != nil && hasHealthyRival(snap, own)
	}
	if own == nil {
		return true // the next registration would bring an old claim
	}

	at := slices.IndexFunc(own.TagRules, func(r catalog.TagRule) bool { return catalog.TagCheckID(own.ID, r.Tag) == c.def.ID })
	if at < 0 {
		return true
	}

	rule := own.TagRules[at]
	switch {
	case rule.Exclusive && !own.HasTag(rule.Tag):
		return true // the old claim could win the tag later
	case rule.Exclusive, asksPrimary:
		return hasPromotedRival(snap, own, rule)
	}
	return false
}

// hasPromotedRival reports whether another instance was promoted since own got the tag of a rule. A mere claim is not
// enough, because it may be that of a former primary.
func hasPromotedRival(snap *state.Snapshot, own *catalog.Instance, rule catalog.TagRule) bool {
	held := cmp.Or(rule.HeldIndex, rule.ClaimIndex)

	return slices.ContainsFunc(snap.InstancesOf(own.Name), func(other *catalog.Instance) bool {
		claim := other.TagRule(rule.Tag)
		return claim.Promoted && claim.ClaimIndex > held && isRival(own, other)
	})
}

// hasHealthyRival is for a service whose health check asks for the primary. Another healthy instance is a primary too.
func hasHealthyRival(snap *state.Snapshot, own *catalog.Instance) bool {
	return slices.ContainsFunc(snap.Entries(own.Name), func(e catalog.Entry) bool {
		return catalog.Worst(e.Checks).Healthy() && isRival(own, e.Instance)
	})
}

// isRival reports whether two instances are different servers. Several agents may register one that has no agent.
func isRival(own, other *catalog.Instance) bool {
	return own.Port != other.Port || cmp.Or(own.Address, own.Node) != cmp.Or(other.Address, other.Node)
}

// hasCurrentState reports whether Config.Current is closed.
func (r *Runner) hasCurrentState() bool {
	select {
	case <-r.cfg.Current:
		return true
	default:
		return r.cfg.Current == nil
	}
}
