package remote

import (
	"time"

	"muster/catalog"
	"muster/catalog/pkg/restartstate"
)

// memory keeps what this agent saw of its targets for its next life. Their status needs no
// keeping: the catalog has each agent's observation.
type memory struct {
	away     time.Duration // how long no agent ran before this one
	pasts    restartstate.Section[keptPast]
	critical restartstate.Section[time.Time] // since when a target is critical, where that removes its service
}

func newMemory(j *restartstate.Journal) memory {
	return memory{j.Away(), restartstate.In[keptPast](j, "past"), restartstate.In[time.Time](j, "critical")}
}

type keptPast struct {
	Status  catalog.Status
	Since   time.Time
	History []catalog.Transition `json:",omitempty"`
}

// recall returns the past of a target as the former process left it, if it had the same status.
func (m memory) recall(id string, status catalog.Status) (past, bool) {
	k, ok := m.pasts.Recall(id)
	if !ok || k.Status != status {
		return past{}, false
	}
	return past{status: k.Status, since: k.Since, history: k.History}, true
}

func (m memory) keep(id string, p past) {
	m.pasts.KeepLater(id, keptPast{p.status, p.since, p.history})
}

// criticalSince returns since when a target has been critical, which it is now. Time without an agent does not count.
func (m memory) criticalSince(id string, now time.Time) time.Time {
	since := now
	if kept, ok := m.critical.Recall(id); ok && kept.Add(m.away).Before(now) {
		since = kept.Add(m.away)
	}
	m.critical.KeepLater(id, since)
	return since
}

func (m memory) forget(id string) {
	m.pasts.Forget(id)
	m.critical.Forget(id)
}
