package health

import (
	"slices"

	"muster/catalog"
)

// Criteria are the settings of a question, with the checks that it ignores.
type Criteria struct {
	Settings
	Ignored []string // IDs of checks
}

// CriteriaOf returns the criteria of a prepared query. The agent's only_passing is not among them.
func CriteriaOf(q *catalog.ServiceQuery) Criteria {
	return Criteria{Settings: Settings{OnlyPassing: q.OnlyPassing, ByTag: len(q.Tags) > 0}, Ignored: q.IgnoreCheckIDs}
}

// Counted returns the checks that count. Ignoring serfHealth ignores only its failure, so a node that does not report
// still yields.
func (c Criteria) Counted(checks []*catalog.Check) []*catalog.Check {
	if len(c.Ignored) == 0 {
		return checks
	}
	return slices.DeleteFunc(slices.Clone(checks), func(k *catalog.Check) bool {
		return (k.Status != catalog.Passing || IsLate(k)) && slices.Contains(c.Ignored, k.ID)
	})
}

// Healthy reports whether an instance is in by its own status, without a guard.
func (c Criteria) Healthy(e *catalog.Entry) bool {
	return Alone(Of(e.Instance, c.Counted(e.Checks), nil), c.Settings).In()
}
