package local

import (
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

// A change of only the output waits for [Config.UpdateInterval]. But when a closed port turns into a new version that
// answers 500, other hosts must not go on showing "connection refused" for minutes. So the output goes at once when a
// failure changes between no reply and an error reply.
//
// A program in a crash loop does that every few seconds, for days, and on many hosts. So within one failure, the pause
// between two such writes grows.
const (
	minKindPause = time.Second
	maxKindPause = time.Minute
)

// failureKind is the kind of failure whose output was last due. The zero value is for a check that does not fail.
type failureKind struct {
	replied bool
	since   time.Time
	pause   time.Duration // from since until another kind is due
}

// after returns the kind after a result.
func (f failureKind) after(res health.Result, now time.Time) failureKind {
	replied := res.Reply == catalog.Critical
	switch {
	case res.Status != catalog.Critical:
		return failureKind{}
	case res.Reply.Healthy(): // the check waits for a threshold
		return f
	case f.since.IsZero():
		return failureKind{replied: replied, since: now}
	case replied == f.replied, now.Sub(f.since) < f.pause:
		return f
	}

	pause := min(max(2*f.pause, minKindPause), maxKindPause)
	return failureKind{replied: replied, since: now, pause: pause}
}
