package local

import (
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/pkg/restartstate"
)

// maxResumeAge limits how long a probe result stays valid across an agent restart. The result is discarded if the agent
// was down that long, or if no new result arrives that long after the restart.
const maxResumeAge = time.Minute

// savedState is the journal entry of a check. Its field names are stored as JSON keys.
type savedState struct {
	Definition    string // fingerprint
	Status        catalog.Status
	Condition     catalog.Condition    `json:",omitempty"`
	Output        string               `json:",omitempty"`
	Seen          time.Time            `json:",omitzero"`
	Since         time.Time            `json:",omitzero"`
	CriticalSince time.Time            `json:",omitzero"`
	Transitions   []catalog.Transition `json:"History,omitempty"`
	Role          roleState            `json:",omitzero"`
}

// stateJournal saves check states across agent restarts.
type stateJournal struct {
	journal *restartstate.Journal
	states  restartstate.Section[savedState]
	// drains marks the drained instances by their IDs, and the node by the empty ID. The wait after a drain counts too.
	drains restartstate.Section[bool]
	// nodeWasDrained is that mark of the previous process.
	nodeWasDrained bool
	// configLoaded is set once the previous process's registrations are back. A check registered later is new.
	configLoaded bool
	// sourceLoaded is the same for registrations from sources.
	sourceLoaded bool
}

func newStateJournal(j *restartstate.Journal) stateJournal {
	m := stateJournal{
		journal: j,
		states:  restartstate.In[savedState](j, "status"),
		drains:  restartstate.In[bool](j, "drain"),
	}
	m.nodeWasDrained = m.takeDrain("")
	return m
}

// takeDrain removes the previous process's mark of a drain, and reports whether there was one.
func (m stateJournal) takeDrain(serviceID string) bool {
	_, drained := m.drains.Previous(serviceID)
	if drained {
		m.drains.Forget(serviceID)
	}
	return drained
}

// markDrain records that a drain begins or ends, if c replaces old. Either may be nil.
func (m stateJournal) markDrain(old *trackedCheck, c *check) {
	switch {
	case c != nil && c.from == fromDrain:
		m.drains.Keep(c.def.ServiceID, true)
	case old != nil && old.check.from == fromDrain:
		m.drains.Forget(old.check.def.ServiceID)
	}
}

// mayResume reports whether a check that is registered now can be one of the previous process.
func (m stateJournal) mayResume(c *check) bool {
	if c.from == fromSource {
		return !m.sourceLoaded && c.def.Kind() != catalog.KindContainer // the engine has the current status
	}
	return !m.configLoaded
}

// resume restores the state that the previous process saved for a check. A check whose definition changed meanwhile
// keeps its status only across a short restart.
func (m stateJournal) resume(st *trackedCheck, mayRun bool, now time.Time) *trackedCheck {
	if !m.mayResume(st.check) {
		return st
	}
	k, ok := m.states.Previous(st.check.def.ID)
	if !ok || !mayRun {
		return st
	}
	downtime, edited := m.journal.Away(), k.Definition != st.fingerprint
	if edited && downtime >= maxResumeAge {
		return st
	}
	next, row := *st, *st.row
	next.row, next.transitions = &row, k.Transitions
	if st.check.def.Kind().Probing() && downtime >= maxResumeAge {
		row.Output = k.Output
	} else {
		row.Status, row.Output = k.Status, k.Output
		row.Condition = ""
		if !edited {
			row.Condition = k.Condition
		}
		next.seen, next.since, next.resumed = k.Seen, k.Since, now
		next.role = k.Role
	}
	next.criticalSince = time.Time{}
	if row.Status == catalog.Critical {
		next.criticalSince = now
		if !k.CriticalSince.IsZero() && !edited {
			// Downtime does not count as critical time, because nothing was probed.
			next.criticalSince = earlier(now, k.CriticalSince.Add(downtime))
		}
	}
	return &next
}

// save records a state. The write may be deferred unless the status changed.
func (m stateJournal) save(st *trackedCheck, statusChanged bool) {
	write := m.states.KeepLater
	if statusChanged {
		write = m.states.Keep
	}

	// These conditions end by what this process knows, so the next one would never take them back.
	condition := st.row.Condition
	if condition == health.Late || condition == health.DrainOver {
		condition = ""
	}

	output := st.row.Output
	if health.CauseOfLate(st.row) == catalog.Flaky {
		output = "" // it would outlast the flakiness
	}

	write(st.check.def.ID, savedState{
		Definition: st.fingerprint, Status: st.row.Status, Condition: condition, Output: output,
		Seen: st.seen, Since: st.since, CriticalSince: st.criticalSince, Transitions: st.transitions, Role: st.role,
	})
}

// outdated returns the checks whose status was restored from the previous process and is now too old.
func outdated(states map[string]*trackedCheck, now time.Time) []string {
	var out []string
	for id, st := range states {
		if !st.resumed.IsZero() && !st.reported && st.check.def.Kind().Probing() &&
			st.row.Status != catalog.Critical && now.Sub(st.resumed) >= maxResumeAge {
			out = append(out, id)
		}
	}
	return out
}

// failOutdated marks checks critical that have had no result since the agent restarted.
func (s *Store) failOutdated(now time.Time) {
	s.mu.Lock()
	due := outdated(s.states, now)
	s.mu.Unlock()
	for _, id := range due {
		err := s.Report(id, health.Result{Status: catalog.Critical, Output: "no result since the agent was restarted", Seen: now})
		if err != nil && catalog.CodeOf(err) != catalog.NotFound {
			s.cfg.Logger.Error("cannot mark an outdated check critical", "check", id, "error", err)
		}
	}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
