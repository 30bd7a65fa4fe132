package catalog

import (
	"strings"
	"time"
	"unicode/utf8"
)

// CheckState is what a probing agent knows about a check. The catalog receives a new status immediately, new output
// later, and never the times.
type CheckState struct {
	Status Status
	Output string
	// Since is when the status was first seen. With OrBefore, it is when the check was registered or loaded after a
	// restart.
	Since time.Time
	// OrBefore means that the status may be older than Since, because no result has changed it.
	OrBefore bool
	// Transitions holds up to MaxTransitions recent status changes, oldest first. It must not be modified.
	Transitions []Transition
	// Listener says whether the check's own agent watches the listening socket of its target.
	Listener ListenerState
}

// MaxTransitions is how many status changes are kept per check.
const MaxTransitions = 20

// Transition is one change of a check's status, as a probing agent saw it.
type Transition struct {
	At     time.Time // when the deciding result arrived
	From   Status
	To     Status
	Reason string // first line of that result's output; may be empty
}

// reasonBytes keeps a transition's reason to one readable line.
const reasonBytes = 200

// AppendTransition returns a copy of history with one more transition, dropping the oldest beyond MaxTransitions.
func AppendTransition(history []Transition, at time.Time, from, to Status, output string) []Transition {
	kept := history[max(0, len(history)-MaxTransitions+1):]
	out := append(make([]Transition, 0, len(kept)+1), kept...)
	return append(out, Transition{At: at, From: from, To: to, Reason: reason(output)})
}

// reason returns the first non-empty line of output. It copies the line, so that the history does not keep all of
// output alive.
func reason(output string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(output), "\n")
	line = strings.TrimSpace(line)
	if len(line) > reasonBytes {
		cut := reasonBytes
		for cut > 0 && !utf8.RuneStart(line[cut]) {
			cut--
		}
		line = line[:cut]
	}
	return strings.Clone(line)
}
