package probes

import (
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
)

// A lone probe spends much of its CPU time on waking threads and filling cold caches. Probes that start together share
// that cost. But many at once would be a burst for the host, and probes of one backend would wait for each other.
const (
	// slot is the distance between the moments at which regular probes start.
	slot = wait.BeatPeriod / 2
	// fewTargets is the number of local ports up to which their probes all start at one moment of the second.
	fewTargets = 10
)

// onBeat moves the time of a regular probe to the nearest slot. The following probes are then an exact interval apart.
// It leaves short and odd intervals alone, because it would change their pace.
//
// On a typical host, a few services have a check each. While those pass, they move on to the first slot of the second.
// They only get earlier, so no failure is found later. They move by a tenth of an interval at a time, because two
// probes close together could meet a rate limit.
func (c *check) onBeat(due time.Time, interval time.Duration, result catalog.Status) time.Time {
	beat := c.runner.cfg.Beat
	if beat == nil || interval < time.Second || interval%slot != 0 {
		return due
	}

	due = beat.Last(due.Add(slot/2), slot)
	if result != catalog.Passing || interval%time.Second != 0 || !c.listener.isAloneAmong(fewTargets) {
		return due
	}
	return wait.Later(beat.Last(due, time.Second), due.Add(-interval/10))
}
