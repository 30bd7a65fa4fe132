package health

import (
	"cmp"
	"math"
	"strings"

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

// relapsePrefix starts the output of a check that is late because its errors keep returning. The replicated state has
// one condition for both causes, and no answer depends on the cause. Agents of other releases read this text.
const relapsePrefix = "relapse: "

// RelapseOutput returns the output of a check in a relapse. lastError is the output of its last failed probe.
func RelapseOutput(lastError string) string {
	return relapsePrefix + "it fails some of its probes. The last error:\n" + lastError
}

// LateCause says why a check is late. The HTTP API has these values.
type LateCause string

// The causes.
const (
	Slow    LateCause = "slow"
	Relapse LateCause = "relapse"
)

// CauseOfLate returns why a check is late. It is empty if the check is not, or if its agent keeps no output.
func CauseOfLate(c *catalog.Check) LateCause {
	switch {
	case !IsLate(c), len(c.Output) < len(relapsePrefix):
		return ""
	case strings.HasPrefix(c.Output, relapsePrefix):
		return Relapse
	}
	return Slow
}

// Describe returns the cause in words.
func (c LateCause) Describe() string {
	switch c {
	case Slow:
		return "its probe is overdue"
	case Relapse:
		return "it fails some of its probes"
	}
	return "its probes are slow, or some fail"
}

// DescribeLate says why an instance with these checks is late.
func DescribeLate(checks []*catalog.Check) string {
	var cause LateCause
	for _, c := range checks {
		cause = cmp.Or(cause, CauseOfLate(c))
	}
	return cause.Describe()
}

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
