package leader

import "time"

// CommonTime is [clock.Common.Now]. Nothing expires while agreed is false. If it is nil, this machine's clock counts.
type CommonTime func() (now time.Time, agreed bool)

func (t CommonTime) read() (now time.Time, agreed bool) {
	if t == nil {
		return time.Now(), true
	}
	return t()
}

// until returns how long a duty waits for a date. It is positive while the servers do not agree on the time, and never
// longer than idleInterval, because the clocks may jump.
func (t CommonTime) until(date time.Time) time.Duration {
	now, agreed := t.read()
	if !agreed {
		return pendingInterval
	}
	return min(date.Sub(now), idleInterval)
}
