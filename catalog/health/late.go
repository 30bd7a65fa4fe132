package health

import (
	"math"

	"muster/catalog"
)

// A slow or flaky instance is late. That is weaker evidence than failing. One late instance among sound ones probably
// has a fault of its own. But if most are late, the service is overloaded or waits for its database, and the few sound
// instances could not take all its traffic. So an instance yields only if at least half of the healthy ones are better.
//
// A flaky instance still serves some requests, and a slow one may hang. So flaky is better than slow. If both ranked alike,
// a hung instance would stay in DNS beside a flaky and a sound one, because two of the three are late.
//
// Two kinds of instance do not count as better. One that a guard keeps is critical, which is worse than late. And a
// stand-by does not count against an active instance, because one slow reply must not cause a failover.

// Grade orders instances that pass or warn. A lower one is better.
type Grade uint8

// The grades.
const (
	Sound Grade = iota
	Flaky
	Slow
)

// IsLate reports whether a check makes its instance slow or flaky.
func IsLate(c *catalog.Check) bool { return c.Condition == Late && c.ServiceID != "" }

// GradeOf returns the grade that a check gives its instance. A late check that was stored below [catalog.LevelCauses]
// has no cause. It counts as slow, so that all such instances rank alike.
func GradeOf(c *catalog.Check) Grade {
	switch {
	case !IsLate(c):
		return Sound
	case c.LateCause == catalog.Flaky:
		return Flaky
	}
	return Slow
}

// CauseOfLate returns why a check is late, for people. It is empty if the check is not, or if that is unknown.
func CauseOfLate(c *catalog.Check) catalog.LateCause {
	if !IsLate(c) {
		return ""
	}
	return c.LateCause
}

// WorstCause returns why an instance with these checks is late, for people.
func WorstCause(checks []*catalog.Check) (worst catalog.LateCause) {
	for _, c := range checks {
		if cause := CauseOfLate(c); worst == "" || cause == catalog.Slow {
			worst = cause
		}
	}
	return worst
}

// lateRule says which instances of a name yield. With the zero value, all stay.
type lateRule struct {
	active int // the priority of the instances that are no stand-bys
	// These are the best grades that yield. Sound means that none does.
	forActive, forStandBys Grade
}

func (r lateRule) drops(i Instance) bool {
	yields := r.forStandBys
	if i.Priority == r.active {
		yields = r.forActive
	}
	return yields != Sound && i.Grade >= yields
}

// MayDropLate reports whether an instance may have the verdict [Overdue]. It is false if none is late.
func (s Service) MayDropLate() bool { return s.late.forActive != Sound || s.late.forStandBys != Sound }

// surveyLate returns the rule for a name. s has all other rules already.
func (s Service) surveyLate(instances []Group) lateRule {
	best := math.MaxInt
	for _, i := range instances {
		if s.Decide(i.Instance) == Healthy {
			best = min(best, i.Priority)
		}
	}

	var all, active gradeCount
	for _, i := range instances {
		if s.Decide(i.Instance) != Healthy {
			continue
		}

		all[i.Grade] += i.Count
		if i.Priority == best {
			active[i.Grade] += i.Count
		}
	}

	return lateRule{active: best, forActive: active.bestThatYields(), forStandBys: all.bestThatYields()}
}

// gradeCount has the number of instances of each grade.
type gradeCount [Slow + 1]int

// bestThatYields returns the best grade to which at least half of the instances are superior, or Sound if there is none.
func (c gradeCount) bestThatYields() Grade {
	switch {
	case c[Sound] >= c[Flaky]+c[Slow]:
		return Flaky
	case c[Sound]+c[Flaky] >= c[Slow]:
		return Slow
	}
	return Sound
}
