package services

import (
	"regexp"
	"time"

	"muster/catalog"
	"muster/catalog/api"
)

// failedProbe matches the output of a check whose last probe has failed, while failures_before_critical keeps its status.
var failedProbe = regexp.MustCompile(`\n\(\w+: failure \d+ of \d+ in a row\)$`)

// probeWatch notices when the checks of an instance run again.
//
// Just after a deployment, a check may still pass by what the former program has answered. The agent sees no restart
// behind a proxy, in a script check, or while systemd holds the socket. A rollout would then break host after host.
type probeWatch struct {
	limit time.Duration                // of the wait. A check with a longer interval counts by its last result
	first map[string]api.CheckStanding // each check as it was first seen
}

func newProbeWatch(limit time.Duration) *probeWatch {
	return &probeWatch{limit: limit, first: map[string]api.CheckStanding{}}
}

// pending returns the ID of a check of the instance that has not run since it was first seen, or "".
func (w *probeWatch) pending(instance string, checks []api.CheckStanding) (id string) {
	for _, k := range checks {
		if k.ServiceID != instance || !w.waitsFor(k) {
			continue
		}

		if _, seen := w.first[k.CheckID]; !seen {
			w.first[k.CheckID] = k
		}
		if !ranBetween(w.first[k.CheckID], k) {
			id = k.CheckID
		}
	}
	return id
}

func (w *probeWatch) waitsFor(k api.CheckStanding) bool {
	interval, err := time.ParseDuration(k.Interval) // TTL checks, aliases and maintenance have none
	return err == nil && interval > 0 && interval < w.limit && !catalog.IsTagCheck(k.CheckID)
}

// ranBetween relies on the agent planning the next probe only when one has ended.
func ranBetween(before, after api.CheckStanding) bool {
	if after.Next == nil {
		return false
	}
	return before.Next == nil || !after.Next.Equal(*before.Next) || after.Status != before.Status
}
