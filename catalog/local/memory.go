package local

import (
	"time"

	"muster/catalog"
	"muster/catalog/pkg/restartstate"
	"muster/catalog/state"
)

// keptFor is the age up to which a probe's verdict counts after a restart of the agent: it is not used
// by an agent that was away for longer, nor when a new result takes longer.
const keptFor = time.Minute

// kept is what a check's state goes on from after a restart of the agent.
type kept struct {
	Definition    string // fingerprint
	Status        catalog.Status
	Output        string               `json:",omitempty"`
	Seen          time.Time            `json:",omitzero"`
	Since         time.Time            `json:",omitzero"`
	CriticalSince time.Time            `json:",omitzero"`
	History       []catalog.Transition `json:",omitempty"`
}

// memory keeps the states of checks for the agent's next life.
type memory struct {
	journal *restartstate.Journal
	states  restartstate.Section[kept]
	// started: what the former process had is registered again. A check that comes now is new.
	started bool
	// copied is the same for what comes from a source.
	copied bool
}

func newMemory(j *restartstate.Journal) memory {
	return memory{journal: j, states: restartstate.In[kept](j, "status")}
}

// resume returns the state of a check that is new to this process: as the former one left it. A check
// that was edited meanwhile keeps its status only over a short restart.
func (m memory) resume(st *checkState, mayRun bool, now time.Time) *checkState {
	late := m.started
	if st.check.from == fromSource {
		late = m.copied || st.check.def.Kind() == catalog.KindContainer // of which the engine knows better
	}
	if late {
		return st
	}
	k, ok := m.states.Recall(st.check.def.ID)
	if !ok || !mayRun {
		return st
	}
	away, edited := m.journal.Away(), k.Definition != st.print
	if edited && away >= keptFor {
		return st
	}
	next, row := *st, *st.row
	next.row, next.history = &row, k.History
	if st.check.def.Kind().Probing() && away >= keptFor {
		row.Output = k.Output
	} else {
		row.Status, row.Output = k.Status, k.Output
		next.seen, next.since, next.resumed = k.Seen, k.Since, now
	}
	next.criticalSince = time.Time{}
	if row.Status == catalog.Critical {
		next.criticalSince = now
		if !k.CriticalSince.IsZero() && !edited {
			// Nobody looked while the agent was away: that time does not count.
			next.criticalSince = earlier(now, k.CriticalSince.Add(away))
		}
	}
	return &next
}

// keep keeps a state. One whose status did not change may be written later.
func (m memory) keep(st *checkState, turned bool) {
	write := m.states.KeepLater
	if turned {
		write = m.states.Keep
	}
	write(st.check.def.ID, kept{
		Definition: st.print, Status: st.row.Status, Output: st.row.Output,
		Seen: st.seen, Since: st.since, CriticalSince: st.criticalSince, History: st.history,
	})
}

// Adopt takes over the status that the catalog has for the checks of which nothing is known yet. It is for
// the first start after an upgrade from a release that kept no states.
func (s *Store) Adopt(snap *state.Snapshot) {
	node, now := s.cfg.Node().Name, time.Now()
	s.mu.Lock()
	for id, st := range s.states {
		have := snap.Check(node, id)
		if st.reported || st.row.Status != catalog.Critical || st.check.def.Kind() == catalog.KindNone || !s.mayRun(st.check) ||
			have == nil || !sameDefinition(st.row, have) {
			continue
		}
		next, row := *st, *st.row
		seen := snap.AsSeenBy(node, have)
		row.Status, row.Output = seen.Status, seen.Output
		next.row, next.resumed = &row, now
		if row.Status != catalog.Critical {
			next.criticalSince = time.Time{}
		}
		s.states[id] = &next
		s.memory.keep(&next, true)
	}
	s.mu.Unlock()
	s.changed.fire()
}

// outdated returns the checks whose status is still that of the former process and too old to count.
func outdated(states map[string]*checkState, now time.Time) []string {
	var out []string
	for id, st := range states {
		if !st.resumed.IsZero() && !st.reported && st.check.def.Kind().Probing() &&
			st.row.Status != catalog.Critical && now.Sub(st.resumed) >= keptFor {
			out = append(out, id)
		}
	}
	return out
}

// dropOutdated fails the checks that nothing was heard of since the agent was restarted.
func (s *Store) dropOutdated(now time.Time) {
	s.mu.Lock()
	due := outdated(s.states, now)
	s.mu.Unlock()
	for _, id := range due {
		err := s.Report(id, catalog.Critical, "no result since the agent was restarted", now)
		if err != nil && catalog.CodeOf(err) != catalog.NotFound {
			s.cfg.Logger.Error("outdated status of a check could not be dropped", "check", id, "error", err)
		}
	}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
