package remote

import (
	"time"

	"muster/catalog"
	"muster/catalog/pkg/restartstate"
)

// history holds the status transitions that this agent saw for a target. Values are never modified.
type history struct {
	status      catalog.Status // the last one seen, or the initial one
	since       time.Time
	orBefore    bool // since is only the time when this agent began to probe
	transitions []catalog.Transition
}

// with returns the history after one more result.
func (p history) with(v result, seen time.Time) history {
	if v.status == p.status {
		return p
	}
	return history{status: v.status, since: seen, transitions: catalog.AppendTransition(p.transitions, seen, p.status, v.status, v.output)}
}

// reconcileHistories starts a history for each new target, from its status in last, and drops those of former targets.
func (o *Observer) reconcileHistories(last map[string]catalog.Status) {
	now := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	for id := range o.histories {
		if _, is := last[id]; !is {
			delete(o.histories, id)
			o.saved.delete(id)
		}
	}
	for id, status := range last {
		if _, is := o.histories[id]; is {
			continue
		}
		p, ok := o.saved.restore(id, status)
		if !ok {
			p = history{status: status, since: now, orBefore: true}
		}
		o.histories[id] = p
	}
}

// CheckState returns the state of a check as this agent sees it. ok is false if the check is not one of its targets.
// While the agent abstains, the status is empty and the output gives the reason.
func (o *Observer) CheckState(c *catalog.Check) (current catalog.CheckState, ok bool) {
	id := targetOf(c).id
	o.mu.Lock()
	defer o.mu.Unlock()
	p, ok := o.histories[id]
	if !ok {
		return catalog.CheckState{}, false
	}
	current = catalog.CheckState{Status: p.status, Since: p.since, OrBefore: p.orBefore, Transitions: p.transitions}
	if v, probed := o.results[id]; probed {
		current.Status, current.Output = v.status, v.output
	}
	return current, true
}

// savedState keeps the history of targets across agent restarts. Their status is not needed, because the catalog has
// each agent's observation.
type savedState struct {
	downtime  time.Duration // how long the agent was down before this start
	histories restartstate.Section[savedHistory]
	critical  restartstate.Section[time.Time] // since when a target is critical, if that deregisters its service
}

func newSavedState(j *restartstate.Journal) savedState {
	return savedState{j.Away(), restartstate.In[savedHistory](j, "past"), restartstate.In[time.Time](j, "critical")}
}

// savedHistory is the stored form of a history. Its field names are JSON keys on disk.
type savedHistory struct {
	Status  catalog.Status
	Since   time.Time
	History []catalog.Transition `json:",omitempty"`
}

// restore returns the history that the previous process saved for a target, if the status is the same.
func (m savedState) restore(id string, status catalog.Status) (history, bool) {
	k, ok := m.histories.Previous(id)
	if !ok || k.Status != status {
		return history{}, false
	}
	return history{status: k.Status, since: k.Since, transitions: k.History}, true
}

func (m savedState) save(id string, p history) {
	m.histories.KeepLater(id, savedHistory{p.status, p.since, p.transitions})
}

// criticalSince returns since when a critical target has been critical. The agent's downtime does not count.
func (m savedState) criticalSince(id string, now time.Time) time.Time {
	since := now
	if kept, ok := m.critical.Previous(id); ok && kept.Add(m.downtime).Before(now) {
		since = kept.Add(m.downtime)
	}
	m.critical.KeepLater(id, since)
	return since
}

func (m savedState) delete(id string) {
	m.histories.Forget(id)
	m.critical.Forget(id)
}
