package probes

import (
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/restartstate"
)

// savedState is the part of the journal in which a Runner keeps state across agent restarts.
type savedState struct {
	downtime   time.Duration // how long the agent was down before this start
	checks     restartstate.Section[savedCheck]
	heartbeats restartstate.Section[savedHeartbeat]
}

func newSavedState(j *restartstate.Journal) savedState {
	return savedState{downtime: j.Away(), checks: restartstate.In[savedCheck](j, "progress"), heartbeats: restartstate.In[savedHeartbeat](j, "heartbeat")}
}

// savedCheck holds the counters of a check. Its field names are JSON keys on disk. Values are never modified.
type savedCheck struct {
	Probe     string // fingerprint of the definition
	Status    catalog.Status
	Earned    catalog.Status `json:",omitempty"`
	Successes int            `json:",omitempty"`
	Failures  int            `json:",omitempty"`
	Succeeded bool           `json:",omitempty"` // at least once
	Turns     []time.Time    `json:",omitempty"`
	Gaps      []time.Time    `json:",omitempty"`
	GapSince  time.Time      `json:",omitzero"`
	Failed    time.Time      `json:",omitzero"`
	Held      bool           `json:",omitempty"`
	Output    string         `json:",omitempty"` // of the last heartbeat; TTL checks only
	Socket    socketID       `json:",omitempty"` // checks of tags only
	Usual     time.Duration  `json:",omitempty"` // of a probe, roughly; fast checks only
	Outdated  bool           `json:",omitempty"` // see [detachment]
}

func (p *savedCheck) equal(q *savedCheck) bool {
	return p.Probe == q.Probe && p.Status == q.Status && p.Earned == q.Earned && p.Successes == q.Successes && p.Failures == q.Failures &&
		p.Succeeded == q.Succeeded && slices.Equal(p.Turns, q.Turns) && slices.Equal(p.Gaps, q.Gaps) && p.GapSince.Equal(q.GapSince) &&
		p.Failed.Equal(q.Failed) && p.Held == q.Held && p.Output == q.Output && p.Socket == q.Socket && p.Usual == q.Usual &&
		p.Outdated == q.Outdated
}

// savedHeartbeat holds the deadline of a TTL check. Its field names are JSON keys on disk.
type savedHeartbeat struct {
	Deadline time.Time
	Every    time.Duration `json:",omitempty"` // time between the last two heartbeats; 0 if unknown
}

// restore loads the state that the previous process saved for the same probe. Counters are restored only if the status
// is still the one they led to.
func (c *check) restore(status catalog.Status) {
	p, ok := c.runner.saved.checks.Previous(c.def.ID)
	if !ok || p.Probe != c.fingerprint {
		return
	}
	c.saved = p
	c.succeeded = p.Succeeded
	c.ttl.output = p.Output
	c.socket.id = p.Socket
	c.detachment.outdated = p.Outdated
	if p.Usual > 0 {
		c.slowness.durations = []time.Duration{p.Usual}
		c.slowness.wasSlow = true // the journal does not say, and a reboot must not make a slow instance sound
	}

	// The caller may not have taken the status of a gap.
	if p.Status == status || !p.GapSince.IsZero() && p.Earned == status {
		c.state.undamped, c.state.successes, c.state.failures = p.Earned, p.Successes, p.Failures
		c.state.flaps = flapState{transitions: p.Turns, gaps: p.Gaps, lastFailure: p.Failed, held: p.Held}
		if status == catalog.Critical {
			c.state.gapSince = p.GapSince
		}
	}
}

// save writes the state to the journal if it changed. The caller holds mu.
func (c *check) save() {
	v := c.state
	p := savedCheck{
		Probe: c.fingerprint, Status: v.status, Earned: v.undamped, Succeeded: c.succeeded,
		// Counts above the thresholds have no effect. Capping them avoids a write per probe.
		Successes: min(v.successes, c.thresholds.successes), Failures: min(v.failures, max(c.thresholds.criticals, c.thresholds.warnings)),
		Turns: v.flaps.transitions, Gaps: v.flaps.gaps, GapSince: v.gapSince, Failed: v.flaps.lastFailure, Held: v.flaps.held, Output: c.ttl.output,
		Socket: c.socket.id, Usual: c.slowness.roughlyUsual(), Outdated: c.detachment.outdated,
	}
	if !p.equal(&c.saved) {
		c.saved = p
		c.runner.saved.checks.Keep(c.def.ID, p)
	}
}

// deleteSaved removes a deleted check from the journal.
func (c *check) deleteSaved() {
	c.runner.saved.checks.Forget(c.def.ID)
	if c.def.Kind() == catalog.KindTTL {
		c.runner.saved.heartbeats.Forget(c.def.ID)
	}
}

// maxDowntime is the downtime of the agent from which a deadline that passed meanwhile counts as missed.
const maxDowntime = time.Minute

// resumedDeadline returns the deadline of a TTL check after a restart. Heartbeats were lost while the agent was down,
// so the service gets time to send its next one.
func (h savedHeartbeat) resumedDeadline(now time.Time, ttl, downtime time.Duration) time.Time {
	next := h.Every + h.Every/4
	if !h.Deadline.After(now) {
		if downtime >= maxDowntime {
			return now
		}
		next = ttl // the deadline passed during a short downtime
	}
	deadline := now.Add(min(next, ttl))
	if h.Deadline.After(deadline) {
		deadline = h.Deadline
	}
	if latest := now.Add(ttl); deadline.After(latest) {
		return latest // the clock was set back
	}
	return deadline
}
