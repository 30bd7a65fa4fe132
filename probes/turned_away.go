package probes

import (
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

// A database that is full, or refuses the check's login, turns the probe away. Its callers often still work, because
// they have pooled connections and other accounts. If that were a failure, a full primary would lose its name, and a
// password that changes before its file would empty all names. So the check keeps the status that it has earned.
// kept_role.go says for how long that holds for a role.

// judgeTurnedAway returns what the result of a probe that was turned away counts as: a failure, or still nothing.
func (c *check) judgeTurnedAway(res Result) Result {
	isTag := catalog.IsTagCheck(c.def.ID)
	v := c.current()

	switch {
	case v.status != catalog.Critical:
		why := c.whyNotKept()
		if why == "" {
			return res
		}
		res.Output += "\n(this counts as a failure, because " + why + ")"
	case isTag && !v.unconfirmed():
		// A failure would erase the replica's last denial, and its promotion would then look like a restart.
		return res
	}

	res.Status = catalog.Critical
	res.Unanswered = isTag
	return res
}

// whyNotKept returns why a healthy check that is turned away must fail, or "".
func (c *check) whyNotKept() string {
	c.mu.Lock()
	hasLoggedIn := c.succeeded
	lastResult := c.lastProbe.Result
	c.mu.Unlock()

	switch {
	case !hasLoggedIn: // its status is from before an edit, and may be that of another server
		return "the check has not passed with these settings"
	case !catalog.IsTagCheck(c.def.ID) && c.def.Database().Role == "":
		return ""
	case !succeeded(lastResult): // the role may have changed while the agent was down
		return "the agent has not seen the role since its start or its last failure"
	}
	return c.whyRoleYields()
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

	c.output = health.TurnedAwayOutput(res.Output)
	c.reportOrLog("", c.output, now)
}
