package upstream

import "time"

const (
	// maxStrikes is how many late or unusable replies in a row mark an upstream as down.
	maxStrikes = 3
	// minBackoff and maxBackoff bound how long an upstream that is down is tried last. The time doubles with each
	// failure.
	minBackoff, maxBackoff = time.Second, time.Minute
	// minDelay is the shortest wait before a second upstream is asked. A healthy resolver needs tens of milliseconds to
	// recurse.
	minDelay = 50 * time.Millisecond
	// firstDelay is that wait for an upstream without RTT samples.
	firstDelay = 200 * time.Millisecond
)

// health tracks one upstream. The zero value counts as up. Callers pass the time.
type health struct {
	srtt, rttvar time.Duration // of UDP replies, smoothed as in RFC 6298 section 2; 0 before the first

	strikes  int  // late or unusable replies since the last good one
	down     bool // tried last until retry
	failures int  // exponent of the backoff; a good reply only halves it, which penalizes flapping
	since    time.Time
	retry    time.Time // time of the next probe, while down
}

// answered records a good reply.
func (h *health) answered(rtt time.Duration) {
	rtt = max(rtt, time.Microsecond)
	if h.srtt == 0 {
		h.srtt, h.rttvar = rtt, rtt/2
	} else {
		h.rttvar += ((h.srtt - rtt).Abs() - h.rttvar) / 4
		h.srtt += (rtt - h.srtt) / 8
	}
	h.strikes, h.down, h.failures = 0, false, h.failures/2
}

// failed records an attempt without a reply. It ignores attempts that began before the last failure, so that many
// queries to a dead upstream count as one failure.
func (h *health) failed(begun, now time.Time) {
	if h.down && begun.Before(h.since) {
		return
	}
	backoff := min(minBackoff<<min(h.failures, 16), maxBackoff)
	h.failures = min(h.failures+1, 16)
	h.strikes, h.down, h.since, h.retry = 0, true, now, now.Add(backoff)
}

// strike records a late or unusable reply. Several in a row count as a failure, and so does one while the upstream is
// down.
func (h *health) strike(begun, now time.Time) {
	h.strikes++
	if h.down || h.strikes >= maxStrikes {
		h.failed(begun, now)
	}
}

// due reports whether an upstream that is down should be probed.
func (h *health) due(now time.Time) bool { return h.down && !now.Before(h.retry) }

// delay returns the time after which a reply counts as late. limit is the timeout of one attempt.
func (h *health) delay(limit time.Duration) time.Duration {
	d := firstDelay
	if h.srtt > 0 {
		d = max(h.srtt+4*h.rttvar, minDelay)
	}
	return min(d, limit/2)
}
