package services

import (
	"regexp"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/api"
)

// probeWatch notices when the checks of an instance run again.
//
// Just after a deployment, a check may still pass by what the former program has answered. The agent sees no restart
// behind a proxy, in a script check, or while systemd holds the socket. A rollout would then break host after host.
type probeWatch struct {
	began time.Time
	limit time.Duration // of the wait. A check with a longer interval counts by its last result

	// These are for agents up to 0.4.0, which do not describe their probes.
	first     map[string]api.CheckStanding // each check as it was first seen
	warnOfAge func()
}

func newProbeWatch(limit time.Duration, warnf func(string, ...any)) *probeWatch {
	warnOfAge := sync.OnceFunc(func() {
		warnf("the agent is too old to say when a probe began, so a result may be that of the former program. " +
			"With discard_check_output, it also hides failures below failures_before_critical")
	})
	return &probeWatch{began: time.Now(), limit: limit, first: map[string]api.CheckStanding{}, warnOfAge: warnOfAge}
}

// pending returns the ID of a check of the instance whose last probe is older than the watch, or "". asked is when the
// request for the checks was sent.
func (w *probeWatch) pending(instance string, checks []api.CheckStanding, asked time.Time) (id string) {
	for _, k := range checks {
		interval, err := time.ParseDuration(k.Interval) // TTL checks, aliases and maintenance have none
		if err != nil || interval <= 0 || !judges(k, instance) {
			continue
		}

		if k.LastProbe == nil {
			w.warnOfAge()
		}
		if interval < w.limit && !w.hasRun(k, asked) {
			id = k.CheckID
		}
	}
	return id
}

// judges reports whether a check decides on the health of an instance.
func judges(k api.CheckStanding, instance string) bool {
	return k.ServiceID == instance && !catalog.IsTagCheck(k.CheckID)
}

func (w *probeWatch) hasRun(k api.CheckStanding, asked time.Time) bool {
	if k.LastProbe != nil {
		age, err := time.ParseDuration(k.LastProbe.Age) // the agent's clock may differ from ours
		return err == nil && age <= asked.Sub(w.began)
	}

	if _, seen := w.first[k.CheckID]; !seen {
		w.first[k.CheckID] = k
	}
	return ranBetween(w.first[k.CheckID], k)
}

// ranBetween relies on the agent planning the next probe only when one has ended.
func ranBetween(before, after api.CheckStanding) bool {
	if after.Next == nil {
		return false
	}
	return before.Next == nil || !after.Next.Equal(*before.Next) || after.Status != before.Status
}

// failureNote is how an agent up to 0.4.0 shows a failure below failures_before_critical.
var failureNote = regexp.MustCompile(`\n\(\w+: failure \d+ of \d+ in a row\)$`)

// lastProbeFailed reports whether a check has failed, whatever its status is.
func lastProbeFailed(k api.CheckStanding) bool {
	if k.LastProbe == nil {
		return failureNote.MatchString(k.Output)
	}
	return k.LastProbe.Result == string(catalog.Critical)
}
