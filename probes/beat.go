package probes

import "time"

// beat is the distance between the moments at which regular probes start.
//
// A lone probe spends much of its CPU time on waking threads and filling cold caches. Probes that start together share
// that cost. Each Runner counts beats from its own start, so that the hosts of a cluster do not probe in step.
const beat = 100 * time.Millisecond

// onBeat moves the time of a regular probe to the nearest beat. The following probes are then an exact interval apart.
// It leaves short and odd intervals alone, because it would change their pace.
func (r *Runner) onBeat(due time.Time, interval time.Duration) time.Time {
	if !r.cfg.Batch || interval < 10*beat || interval%beat != 0 {
		return due
	}
	return r.started.Add(due.Sub(r.started).Round(beat))
}
