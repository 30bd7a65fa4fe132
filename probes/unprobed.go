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

// CountUnprobed returns how many checks the agent cannot probe.
func (r *Runner) CountUnprobed() (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, c := range r.checks {
		if c.unprobed.Load() != nil {
			n++
		}
	}
	return n
}

// handleInconclusive returns whether a result has no status. It records such a result, passes it to
// Config.ReportInconclusive, and logs the first in a row. The check's status does not change.
func (c *check) handleInconclusive(res Result) bool {
	if res.Status != "" {
		c.unprobed.Store(nil)
		return false
	}

	now := catalog.Unprobed{Since: time.Now(), Why: truncate(res.Output, loggedOutput)}
	if before := c.unprobed.Load(); before != nil {
		now.Since = before.Since
	} else {
		c.log.Error("agent cannot probe", "error", res.Output)
	}
	c.unprobed.Store(&now)

	c.mu.Lock()
	defer c.mu.Unlock()
	if report := c.runner.cfg.ReportInconclusive; report != nil && !c.stopped {
		report(c.def.ID, truncate(res.Output, outputLimit(&c.def)))
	}
	return true
}
