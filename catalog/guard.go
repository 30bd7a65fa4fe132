package catalog

import "time"

// Guard configures how DNS answers react when many instances fail, and when they recover. It affects only DNS answers:
// check statuses are always reported as they are. It must not be modified.
type Guard struct {
	// WhenAllCritical says whether the instance is answered while its service has no healthy instance. Empty means
	// [AnswerNone].
	WhenAllCritical AllCritical `key:"when_all_critical" json:",omitempty"`
	// BrakePercent is the share of healthy instances that may fail within BrakeWindow. Beyond it, failed instances stay
	// in the answers. 0 disables the brake. A single failure never engages it.
	BrakePercent int `key:"brake_percent" json:",omitempty"`
	// BrakeWindow is how long a failure counts toward the brake. 0 means DefaultBrakeWindow.
	BrakeWindow time.Duration `key:"brake_window" json:",omitempty"`
	// SlowStart is how long a recovered instance takes to reach its full weight. 0 means immediately.
	SlowStart time.Duration `key:"slow_start" json:",omitempty"`
}

// AllCritical selects the answer for a service without a healthy instance.
type AllCritical string

const (
	// AnswerNone returns no instance, as Consul does.
	AnswerNone AllCritical = "none"
	// AnswerLastPassing returns the instances that failed last: within BrakeWindow before the last healthy one did.
	AnswerLastPassing AllCritical = "last_passing"
	// AnswerAll returns all instances that are not in maintenance.
	AnswerAll AllCritical = "all"
)

// Default and limits of a guard's durations.
const (
	DefaultBrakeWindow = 10 * time.Second
	maxBrakeWindow     = time.Hour
	maxSlowStart       = time.Hour
	minSlowStart       = time.Second // each step is a log entry
)

// Window returns how long a failure counts toward the brake.
func (g *Guard) Window() time.Duration {
	if g.BrakeWindow == 0 {
		return DefaultBrakeWindow
	}
	return g.BrakeWindow
}

// Equal reports whether both have the same settings. Nil equals only nil.
func (g *Guard) Equal(o *Guard) bool { return g == o || g != nil && o != nil && *g == *o }

// TracksFailures reports whether answers depend on recent failures of the instance.
func (g *Guard) TracksFailures() bool {
	return g.BrakePercent > 0 || g.WhenAllCritical == AnswerLastPassing
}

// Validate returns all errors in a guard.
func (g *Guard) Validate() Problems {
	var p Problems
	switch g.WhenAllCritical {
	case "", AnswerNone, AnswerLastPassing, AnswerAll:
	default:
		p.add("when_all_critical", "%.40q is not one of none, last_passing, all", string(g.WhenAllCritical))
	}
	if g.BrakePercent < 0 || g.BrakePercent > 99 {
		p.add("brake_percent", "%d is outside 0..99; 0 means no brake", g.BrakePercent)
	}
	if g.BrakeWindow < 0 || g.BrakeWindow > maxBrakeWindow {
		p.add("brake_window", "%v is outside 0s..%v", g.BrakeWindow, maxBrakeWindow)
	}
	if s := g.SlowStart; s != 0 && (s < minSlowStart || s > maxSlowStart) {
		p.add("slow_start", "%v is neither 0s nor in %v..%v", s, minSlowStart, maxSlowStart)
	}
	return p
}

// HealthTransition records that a guarded instance recently failed or recovered. The state has no clock, so the row
// stays until the leader's timer commits an AdvanceTransitions command.
type HealthTransition struct {
	Node    string
	ID      string
	Service string
	Index   uint64 // raft index of the transition
	// Failed is true if the instance went from healthy to critical. Otherwise it recovered and is in slow start.
	Failed bool `json:"Fell,omitempty"`
	// Step is the progress of a slow start, from 0 to RampSteps-1. The instance has (Step+1)/RampSteps of its weight.
	Step int `json:",omitempty"`
}

// RampSteps is the number of steps in a slow start.
const RampSteps = 10

// Brake keeps a service's recently failed instances in the answers.
type Brake struct {
	Service string
	Index   uint64 // raft index at which it engaged
	Percent int    // the threshold that was exceeded
	Failed  int    // instances that had failed then
	Of      int    // instances that were healthy before
	// Lifted means that an operator has overridden the brake. The row stays until the failures expire, so that they
	// cannot engage another one.
	Lifted bool `json:",omitempty"`
}

// Holds reports whether the brake keeps failed instances in the answers. It is false for nil.
func (b *Brake) Holds() bool { return b != nil && !b.Lifted }
