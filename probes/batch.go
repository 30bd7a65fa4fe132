package probes

import "time"

const (
	// promptChecks is the number of checks of a batch that start without a delay.
	promptChecks = 100
	// firstProbeGap separates the first probes of the others.
	firstProbeGap = 10 * time.Millisecond
)

// batchPlace is the position of a check among those that start together, after a start or a reload.
type batchPlace struct{ index, size int }

// firstDelay returns how long the check waits for its turn. A thousand probes at once would take all the CPU of a small
// host, which then misses its heartbeats. No check waits longer than its interval. Later probes keep their distance.
func (p batchPlace) firstDelay(interval time.Duration) time.Duration {
	if p.index < promptChecks {
		return 0
	}

	gap := min(firstProbeGap, interval/time.Duration(p.size-promptChecks))
	return time.Duration(p.index-promptChecks) * gap
}
