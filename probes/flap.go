package probes

import (
	"fmt"
	"time"

	"muster/catalog"
)

// damping defines flapping: more than limit transitions to or from critical within window. A flapping check is held
// critical until it has had no failure for quiet. Transitions between passing and warning do not count, because DNS
// returns the instance in both.
type damping struct {
	limit         int // 0 disables damping
	window, quiet time.Duration
}

func dampingOf(def *catalog.CheckDefinition) damping {
	var d damping
	d.limit, d.window, d.quiet = def.Flapping()
	return d
}

// flapState is the history that flap detection needs.
type flapState struct {
	transitions []time.Time // the latest limit+1; replaced, never modified
	lastFailure time.Time
	held        bool
}

// apply returns the state after one more result, which would move the undamped status from was to is.
func (f flapState) apply(was, is, result catalog.Status, at time.Time, d damping) flapState {
	if d.limit == 0 {
		return f
	}
	if result == catalog.Critical {
		f.lastFailure = at
	}
	switch {
	case f.held && is != catalog.Critical && at.Sub(f.lastFailure) >= d.quiet:
		return flapState{}
	case f.held || (was == catalog.Critical) == (is == catalog.Critical):
		return f
	}
	kept := f.transitions[max(0, len(f.transitions)-d.limit):]
	f.transitions = append(append(make([]time.Time, 0, len(kept)+1), kept...), at)
	f.held = len(f.transitions) > d.limit && at.Sub(f.transitions[0]) <= d.window
	return f
}

// note returns the output prefix of a flapping check, or "".
func (f flapState) note(d damping) string {
	if !f.held {
		return ""
	}
	return fmt.Sprintf("flapping: %d changes in %v, held critical until %v without a failure\n", d.limit+1, d.window, d.quiet)
}
