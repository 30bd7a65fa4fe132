package health

import (
	"math"

	"muster/catalog"
)

// Being late is weaker evidence than failing. One late instance among prompt ones probably hangs. But if most are late,
// the service is overloaded or waits for its database, and the few prompt instances could not take all its traffic. So
// late instances yield only to at least as many prompt ones.
//
// Two kinds of instance do not count as prompt. One that a guard keeps is critical, which is worse than late. And a
// stand-by does not count against an active instance, because one slow reply must not cause a failover.

// IsLate reports whether a check makes its instance late.
func IsLate(c *catalog.Check) bool { return c.Condition == Late && c.ServiceID != "" }

// lateRule says which late instances of a name yield. With the zero value, all stay.
type lateRule struct {
	active       int // the priority of the instances that are no stand-bys
	dropActive   bool
	dropStandBys bool
}

func (r lateRule) drops(i Instance) bool {
	switch {
	case !i.Late:
		return false
	case i.Priority == r.active:
		return r.dropActive
	}
	return r.dropStandBys
}

// MayDropLate reports whether an instance may have the verdict [Overdue]. It is false if none is late.
func (s Service) MayDropLate() bool { return s.late.dropActive || s.late.dropStandBys }

// surveyLate returns the rule for a name. s has all other rules already.
func (s Service) surveyLate(instances []Group) lateRule {
	best := math.MaxInt
	for _, i := range instances {
		if s.Decide(i.Instance) == Healthy {
			best = min(best, i.Priority)
		}
	}

	var all, active lateCount
	for _, i := range instances {
		if s.Decide(i.Instance) != Healthy {
			continue
		}

		all.add(i)
		if i.Priority == best {
			active.add(i)
		}
	}

	return lateRule{active: best, dropActive: active.late <= active.prompt, dropStandBys: all.late <= all.prompt}
}

type lateCount struct{ late, prompt int }

func (c *lateCount) add(i Group) {
	if i.Late {
		c.late += i.Count
	} else {
		c.prompt += i.Count
	}
}
