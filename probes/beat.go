package probes

import (
	"maps"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
)

// A lone probe spends much of its CPU time on waking threads and filling cold caches. So regular probes start at moments
// at which the agent is awake anyway, or at which other probes start.
//
// They must not all start at the same moment. One program may serve many ports, and several may share a small pool of
// connections to a database. A burst of probes would fail there, and take healthy instances out of DNS.
const (
	// slot is the distance between the moments at which regular probes start.
	slot = wait.BeatPeriod / 2
	// beatsPerSecond is also the number of checks up to which each has a beat of its own.
	beatsPerSecond = int(time.Second / wait.BeatPeriod)
)

// assignBeats gives each check its own beat of the second, if there are enough. The caller holds mu.
func (r *Runner) assignBeats() {
	few := len(r.checks) <= beatsPerSecond
	r.fewChecks.Store(few)
	if !few {
		return
	}

	for i, id := range slices.Sorted(maps.Keys(r.checks)) {
		r.checks[id].ownBeat.Store(int64(i))
	}
}

// onBeat moves the time of a regular probe to the nearest slot. The following probes are then an exact interval apart.
// It leaves short and odd intervals alone, because it would change their pace.
//
// A check with a beat of its own moves on to that while it passes. It only gets earlier, so no failure is found later. It
// moves by a tenth of an interval at a time, because two probes close together could meet a rate limit.
func (c *check) onBeat(due time.Time, interval time.Duration, result catalog.Status) time.Time {
	beat := c.runner.cfg.Beat
	if beat == nil || interval < time.Second || interval%slot != 0 {
		return due
	}

	due = beat.Last(due.Add(slot/2), slot)
	if result != catalog.Passing || interval%time.Second != 0 || !c.runner.fewChecks.Load() {
		return due
	}

	offset := time.Duration(c.ownBeat.Load()) * wait.BeatPeriod
	own := beat.Last(due.Add(-offset), time.Second).Add(offset)
	return wait.Later(own, due.Add(-interval/10))
}
