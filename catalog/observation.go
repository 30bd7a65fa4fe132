package catalog

import "slices"

// Observation is one agent's result for a check that has several observers, or whose node has no agent. A check's
// observations decide its status.
type Observation struct {
	Node        string // the check's node
	CheckID     string
	Observer    string // name of the observing agent's node
	Status      Status `json:",omitempty"` // empty: the observer abstains, and Output says why
	Output      string `json:",omitempty"` // at most MaxCheckOutput bytes
	ModifyIndex uint64 // raft index of the last change
}

// Observe replaces an observer's result for a check. If Defined differs from the check's DefinedIndex, the result is
// for an old definition: nothing changes and the Result is not OK. It fails with NotFound for an unknown check, and
// with Conflict if the observer is not a live agent that accepts checks.
//
// The check's status follows these rules:
//   - Abstaining observers do not count. An observer whose node fails, leaves or stops accepting checks loses its
//     observation.
//   - The status changes only once more than half of the expected observers have reported. The expected number is the
//     requested one, or the number available if that is lower.
//   - The status is the median of the reports, in the order passing, warning, critical. With two middle values, the
//     status moves only as far as needed to lie between them, so a tie changes nothing.
//   - The output comes from the node's own agent if it reports that status, else from the first such observer by name.
type Observe struct {
	Node     string
	CheckID  string
	Observer string
	Defined  uint64 // the check's DefinedIndex; the node's own agent may send 0 to match any
	Status   Status `json:",omitempty"` // empty: abstain
	Output   string `json:",omitempty"`
	Withdraw bool   `json:",omitempty"` // the observer has stopped; Status and Output are ignored
}

// medianStatus returns a check's next status from its current one, the reports of the observers that do not abstain,
// and the expected number of reports. It sorts reports in place.
func medianStatus(now Status, reports []Status, expected int) Status {
	if len(reports)*2 <= expected || len(reports) == 0 {
		return now
	}
	slices.SortFunc(reports, func(a, b Status) int { return a.Rank() - b.Rank() })
	lower, upper := reports[(len(reports)-1)/2], reports[len(reports)/2]
	switch {
	case now.Rank() < lower.Rank():
		return lower
	case now.Rank() > upper.Rank():
		return upper
	}
	return now
}

// aggregatedStatus returns the status and output that a check's observations call for.
func (t *tables) aggregatedStatus(c *Check) (status Status, output string) {
	expected := t.expectedObservers(c)
	var reports []Status
	for o := range t.observations.rows(byID, observationsOf(c.Node, c.ID)) {
		if o.Status == "" {
			expected--
		} else {
			reports = append(reports, o.Status)
		}
	}
	status, output = medianStatus(c.Status, reports, expected), c.Output
	var source *Observation
	for o := range t.observations.rows(byID, observationsOf(c.Node, c.ID)) {
		if o.Status == status && (source == nil || EqualFold(o.Observer, c.Node)) {
			source = o
		}
	}
	if source != nil && len(reports)*2 > expected {
		output = source.Output
	}
	return status, output
}

// expectedObservers returns how many observers a check should have, including the node's own agent: the requested
// number, or the number available if that is lower.
func (t *tables) expectedObservers(c *Check) int {
	others, n := max(c.Definition.Observers, 1), 0
	switch health := t.check(c.Node, SerfHealth); {
	case health == nil:
	case health.Status == Critical:
		others--
	default:
		others, n = others-1, 1
	}
	for other := range t.nodes.rows(nodesObserving, nil) {
		if others == 0 {
			break
		}
		if !EqualFold(other.Name, c.Node) && t.alive(other.Name) {
			others, n = others-1, n+1
		}
	}
	return n
}

// alive reports whether a node has an agent that has not failed.
func (t *tables) alive(node string) bool {
	health := t.check(node, SerfHealth)
	return health != nil && health.Status != Critical
}

// observes reports whether a node's agent is alive and accepts checks of other nodes.
func (t *tables) observes(node string) bool {
	n := t.node(node)
	return n != nil && n.Observes() > 0 && t.alive(node)
}
