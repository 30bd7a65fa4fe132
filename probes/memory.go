package probes

import (
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/restartstate"
)

// memory is what a Runner keeps for the agent's next life.
type memory struct {
	away     time.Duration // how long no agent ran before this one
	progress restartstate.Section[progress]
	beats    restartstate.Section[heartbeat]
}

func newMemory(j *restartstate.Journal) memory {
	return memory{away: j.Away(), progress: restartstate.In[progress](j, "progress"), beats: restartstate.In[heartbeat](j, "heartbeat")}
}

// progress is how far a check has counted. Values are never modified.
type progress struct {
	Probe     string // fingerprint of the definition
	Status    catalog.Status
	Earned    catalog.Status `json:",omitempty"`
	Successes int            `json:",omitempty"`
	Failures  int            `json:",omitempty"`
	Succeeded bool           `json:",omitempty"` // once at least
	Turns     []time.Time    `json:",omitempty"`
	Failed    time.Time      `json:",omitzero"`
	Held      bool           `json:",omitempty"`
	Output    string         `json:",omitempty"` // ttl only: the last heartbeat's
}

func (p *progress) equal(q *progress) bool {
	return p.Probe == q.Probe && p.Status == q.Status && p.Earned == q.Earned && p.Successes == q.Successes && p.Failures == q.Failures &&
		p.Succeeded == q.Succeeded && slices.Equal(p.Turns, q.Turns) && p.Failed.Equal(q.Failed) && p.Held == q.Held && p.Output == q.Output
}

// heartbeat is when a ttl check was last heard.
type heartbeat struct {
	Deadline time.Time
	Every    time.Duration `json:",omitempty"` // time between the last two; 0: there was one at most
}

// recall continues what the former process counted, if it was about the same probe. Counts go on
// from the status they led to: they say nothing about another one.
func (c *check) recall(status catalog.Status) {
	p, ok := c.runner.memory.progress.Recall(c.def.ID)
	if !ok || p.Probe != c.print {
		return
	}
	c.kept = p
	c.succeeded = p.Succeeded
	c.lastBeat.output = p.Output
	if p.Status == status {
		c.verdict.earned, c.verdict.successes, c.verdict.failures = p.Earned, p.Successes, p.Failures
		c.verdict.flaps = flaps{turns: p.Turns, failed: p.Failed, held: p.Held}
	}
}

// remember keeps what was counted, if it differs from what is kept. mu is held.
func (c *check) remember() {
	v := c.verdict
	p := progress{
		Probe: c.print, Status: v.status, Earned: v.earned, Succeeded: c.succeeded,
		// More than it takes makes no difference.
		Successes: min(v.successes, c.thresholds.successes), Failures: min(v.failures, max(c.thresholds.criticals, c.thresholds.warnings)),
		Turns: v.flaps.turns, Failed: v.flaps.failed, Held: v.flaps.held, Output: c.lastBeat.output,
	}
	if !p.equal(&c.kept) {
		c.kept = p
		c.runner.memory.progress.Keep(c.def.ID, p)
	}
}

// forget removes what is kept of a check that is gone.
func (c *check) forget() {
	c.runner.memory.progress.Forget(c.def.ID)
	if c.def.Kind() == catalog.KindTTL {
		c.runner.memory.beats.Forget(c.def.ID)
	}
}

// longAway is for how long an agent may be away until silence in that time counts.
const longAway = time.Minute

// resumed returns when a heartbeat of the former process expires. Nobody could hear one while
// the agent was away, so the program gets the time that it takes to send the next one.
func (h heartbeat) resumed(now time.Time, ttl, away time.Duration) time.Time {
	next := h.Every + h.Every/4
	if !h.Deadline.After(now) {
		if away >= longAway {
			return now
		}
		next = ttl // the deadline was met when the agent ended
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
