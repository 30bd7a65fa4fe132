package leader

import "time"

// CommonTime is [clock.Common.Now]. Nothing expires while agreed is false. If it is nil, this machine's clock counts.
type CommonTime func() (now time.Time, agreed bool)

func (t CommonTime) read() clockReading {
	if t == nil {
		return clockReading{now: time.Now(), agreed: true}
	}

	now, agreed := t()
	return clockReading{now: now, agreed: agreed}
}

// clockReading is the common time at the start of a pass.
type clockReading struct {
	now    time.Time
	agreed bool // a majority of the servers agrees with now
}

// until returns how long a duty waits for a date. It is positive while the servers do not agree on the time, and never
// longer than idleInterval, because the clocks may jump.
func (r clockReading) until(date time.Time) time.Duration {
	if !r.agreed {
		return pendingInterval
	}
	return min(date.Sub(r.now), idleInterval)
}
