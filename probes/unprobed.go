package probes

import (
	"time"

	"muster/catalog"
)

// A check keeps its status while the agent cannot probe it. Otherwise a limit on the agent's processes would take all
// services of its host out of DNS. But a database that dies meanwhile stays in DNS, so the agent must say that the status
// is unchecked.

// Unprobed returns since when and why the agent cannot probe a check. It is zero if the last probe has given a result.
func (r *Runner) Unprobed(checkID string) catalog.Unprobed {
	c := r.check(checkID)
	if c == nil {
		return catalog.Unprobed{}
	}

	if unprobed := c.unprobed.Load(); unprobed != nil {
		return *unprobed
	}
	return catalog.Unprobed{}
}

// CountUnprobed returns how many checks the agent cannot probe, and how many more their databases turn away.
func (r *Runner) CountUnprobed() (unprobed, turnedAway int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, c := range r.checks {
		switch u := c.unprobed.Load(); {
		case u == nil:
		case u.TurnedAway:
			turnedAway++
		default:
			unprobed++
		}
	}
	return unprobed, turnedAway
}

func (c *check) isTurnedAway() bool {
	u := c.unprobed.Load()
	return u != nil && u.TurnedAway
}

// handleInconclusive returns whether a result has no status. It records such a result, and passes it on. The check's
// status does not change.
func (c *check) handleInconclusive(res Result) bool {
	isRepeated := c.recordUnprobed(res)
	if res.Status != "" {
		return false
	}

	if res.turnedAway {
		c.reportTurnedAway(res, isRepeated)
		return true
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if report := c.runner.cfg.ReportInconclusive; report != nil && !c.stopped {
		report(c.def.ID, truncate(res.Output, outputLimit(&c.def)))
	}
	return true
}

// recordUnprobed updates c.unprobed after any probe. It logs the first in a row that has learned nothing, and returns
// true for the others.
func (c *check) recordUnprobed(res Result) (isRepeated bool) {
	if res.Status != "" && !res.turnedAway {
		c.unprobed.Store(nil)
		return false
	}

	now := catalog.Unprobed{Since: time.Now(), Why: truncate(res.Output, loggedOutput), TurnedAway: res.turnedAway}
	before := c.unprobed.Load()
	switch {
	case before != nil:
		now.Since = before.Since
	case res.turnedAway:
		c.log.Warn("database turns the check away", "output", now.Why)
	default:
		c.log.Error("agent cannot probe", "error", res.Output)
	}

	c.unprobed.Store(&now)
	return before != nil
}
