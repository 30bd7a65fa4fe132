package local

import (
	"cmp"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

// roleState is what the check of a tag has seen of an instance's role. Its indexes are those that the agent's copy of the
// catalog had at the time. The journal stores its field names as JSON keys.
//
// It tells a promotion from a restart. An instance is promoted if it has denied the role, and has run ever since. A
// former primary that restarts goes from no reply to passing.
type roleState struct {
	Promoted    bool   `json:",omitempty"` // the check passes, and began to by a promotion
	Denies      bool   `json:",omitempty"` // its last failure was a denial by a healthy instance
	DeniedIndex uint64 `json:",omitempty"` // at the last denial
	BreakIndex  uint64 `json:",omitempty"` // passedIndex at the last failure

	passedIndex uint64    // at the last pass, or at the start of the check; 0 until it is known
	denied      time.Time // when the instance last denied the role; zero if it has been silent or had the role since
}

// started returns the state of a check that starts with a status. One that does not resume as passing begins with a
// break: its host may have rebooted while the servers still have its claim.
func (r roleState) started(status catalog.Status, index uint64) roleState {
	if status == catalog.Passing {
		r.passedIndex = index
		return r
	}

	r.BreakIndex = cmp.Or(r.BreakIndex, index)
	r.passedIndex = r.BreakIndex
	return r
}

// roleAfter returns the state of a tag's check after a result. The caller holds mu.
//
// A script fails in the same way for a replica and for a dead instance. So the instance's own checks must agree that it
// runs.
func (s *Store) roleAfter(old *trackedCheck, res health.Result) roleState {
	serviceID := old.row.ServiceID
	index := max(s.copyIndex(), 1) // 0 would mean "never"

	r := old.role
	if r.passedIndex == 0 { // the agent had no copy when the check started
		r = r.started(old.row.Status, index)
	}
	if res.Restarted { // it is a break even if no probe has failed, and a replica may come back as a primary
		r.denied = time.Time{}
		r.Promoted = false
		r.BreakIndex = r.passedIndex
	}

	if res.Status == catalog.Passing {
		if !r.denied.IsZero() {
			r.Promoted = s.healthySince(serviceID, r.denied)
		}
		if res.Reply == catalog.Passing { // not a failure below the check's threshold
			r.passedIndex = index
		}
		r.denied = time.Time{}
		return r
	}

	r.Promoted = false
	r.BreakIndex = r.passedIndex
	switch res.Reply {
	case catalog.Passing: // the check needs more successes in a row
	case "":
		r.denied = time.Time{}
		r.Denies = false
	default:
		r.denied = res.Seen
		r.DeniedIndex = index
		r.Denies = s.healthySince(serviceID, res.Seen)
	}
	return r
}

// report returns the fields of a rule that tell the servers of the role. status is that of the rule's check.
func (r roleState) report(status catalog.Status) catalog.TagRule {
	rule := catalog.TagRule{PassedIndex: r.BreakIndex}
	switch {
	case status != catalog.Passing:
		rule.Failing = true
		rule.Down = !r.Denies
	case r.Promoted:
		rule.Promoted = true
		rule.DeniedIndex = r.DeniedIndex
	}
	return rule
}

func (s *Store) copyIndex() uint64 {
	if s.cfg.CopyIndex == nil {
		return 0
	}
	return s.cfg.CopyIndex()
}

// healthySince reports whether none of an instance's own checks has been critical since a time. Maintenance does not
// count. The caller holds mu.
func (s *Store) healthySince(serviceID string, since time.Time) bool {
	recovered := func(t catalog.Transition) bool { return t.From == catalog.Critical && t.At.After(since) }
	for _, c := range s.checksOf(serviceID) {
		if !c.IsMaintenance() && (c.Status == catalog.Critical || slices.ContainsFunc(s.states[c.ID].transitions, recovered)) {
			return false
		}
	}
	return true
}
