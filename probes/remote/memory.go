package remote

import (
	"time"

	"muster/catalog"
	"muster/catalog/pkg/restartstate"
)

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

type savedHistory struct {
	Status  catalog.Status
	Since   time.Time
	History []catalog.Transition `json:",omitempty"`
}

// restore returns the history that the previous process saved for a target, if the status is the same.
func (m savedState) restore(id string, status catalog.Status) (history, bool) {
	k, ok := m.histories.Recall(id)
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
	if kept, ok := m.critical.Recall(id); ok && kept.Add(m.downtime).Before(now) {
		since = kept.Add(m.downtime)
	}
	m.critical.KeepLater(id, since)
	return since
}

func (m savedState) delete(id string) {
	m.histories.Forget(id)
	m.critical.Forget(id)
}
