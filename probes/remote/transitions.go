package remote

import (
	"time"

	"muster/catalog"
	"muster/catalog/pkg/restartstate"
)

// statusLog holds the status transitions that this agent saw for a target. Values are never modified.
type statusLog struct {
	status      catalog.Status // the last one seen, or the initial one
	since       time.Time
	orBefore    bool // since is only the time when this agent began to probe
	transitions []catalog.Transition
}

// with returns the status log after one more result.
func (p statusLog) with(v result, seen time.Time) statusLog {
	if v.status == p.status {
		return p
	}
	return statusLog{status: v.status, since: seen, transitions: catalog.AppendTransition(p.transitions, seen, p.status, v.status, v.output)}
}

// reconcileStatusLogs starts a status log for each new target, from its status in last, and drops those of former targets.
func (o *Observer) reconcileStatusLogs(last map[string]catalog.Status) {
	now := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	for id := range o.statusLogs {
		if _, is := last[id]; !is {
			delete(o.statusLogs, id)
			o.saved.delete(id)
		}
	}
	for id, status := range last {
		if _, is := o.statusLogs[id]; is {
			continue
		}
		p, ok := o.saved.restore(id, status)
		if !ok {
			p = statusLog{status: status, since: now, orBefore: true}
		}
		o.statusLogs[id] = p
	}
}

// CheckState returns the state of a check as this agent sees it. ok is false if the check is not one of its targets.
// While the agent abstains, the status is empty and the output gives the reason.
func (o *Observer) CheckState(c *catalog.Check) (current catalog.CheckState, ok bool) {
	id := targetOf(c).id
	o.mu.Lock()
	defer o.mu.Unlock()
	p, ok := o.statusLogs[id]
	if !ok {
		return catalog.CheckState{}, false
	}
	current = catalog.CheckState{Status: p.status, Since: p.since, OrBefore: p.orBefore, Transitions: p.transitions}
	if v, probed := o.results[id]; probed {
		current.Status, current.Output = v.status, v.output
	}
	return current, true
}

// savedState keeps the status logs of targets across agent restarts. Their status is not needed, because the catalog has
// each agent's observation.
type savedState struct {
	downtime   time.Duration // how long the agent was down before this start
	statusLogs restartstate.Section[savedStatusLog]
	critical   restartstate.Section[time.Time] // since when a target is critical, if that deregisters its service
}

func newSavedState(j *restartstate.Journal) savedState {
	return savedState{j.Away(), restartstate.In[savedStatusLog](j, "past"), restartstate.In[time.Time](j, "critical")}
}

// savedStatusLog is the stored form of a status log. Its field names are JSON keys on disk.
type savedStatusLog struct {
	Status      catalog.Status
	Since       time.Time
	Transitions []catalog.Transition `json:"History,omitempty"`
}

// restore returns the status log that the previous process saved for a target, if the status is the same.
func (m savedState) restore(id string, status catalog.Status) (statusLog, bool) {
	k, ok := m.statusLogs.Previous(id)
	if !ok || k.Status != status {
		return statusLog{}, false
	}
	return statusLog{status: k.Status, since: k.Since, transitions: k.Transitions}, true
}

func (m savedState) save(id string, p statusLog) {
	m.statusLogs.KeepLater(id, savedStatusLog{p.status, p.since, p.transitions})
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
	m.statusLogs.Forget(id)
	m.critical.Forget(id)
}
