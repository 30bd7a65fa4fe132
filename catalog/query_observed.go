package catalog

import (
	"strconv"
	"strings"
)

// MetaObserves is the node meta key that holds how many checks of other nodes the agent accepts, in decimal.
const MetaObserves = "muster-observes"

// Node meta keys of consul-esm. Both set to "true" mean that the node has no agent and should be probed anyway.
const (
	MetaExternalNode  = "external-node"
	MetaExternalProbe = "external-probe"
)

// ExternalNodeHealth is the check that reports whether a node with [MetaExternalProbe] is reachable.
const ExternalNodeHealth = "externalNodeHealth"

// Observes returns how many checks of other nodes the node's agent accepts. It is 0 for a nil node.
func (n *Node) Observes() int {
	if n == nil {
		return 0
	}
	limit, err := strconv.Atoi(n.Meta[MetaObserves])
	if err != nil {
		return 0 // no agent wrote this value
	}
	return max(limit, 0)
}

// ExternallyProbed reports whether the node is marked as agentless and to be probed. It is false for a nil node.
func (n *Node) ExternallyProbed() bool {
	return n != nil && n.Meta[MetaExternalNode] == "true" && n.Meta[MetaExternalProbe] == "true"
}

func observationAt(node, check, observer string) Span[Observation] {
	of := observationsOf(node, check)
	return func(o *Observation) int {
		if c := of(o); c != 0 {
			return c
		}
		return CompareFold(o.Observer, observer)
	}
}

func observationsOf(node, check string) Span[Observation] {
	return func(o *Observation) int {
		if c := CompareFold(o.Node, node); c != 0 {
			return c
		}
		return strings.Compare(o.CheckID, check)
	}
}

func observationsBy(observer string) Span[Observation] {
	return func(o *Observation) int { return CompareFold(o.Observer, observer) }
}

func (t *tables) observation(node, check, observer string) *Observation {
	return t.observations.first(byID, observationAt(node, check, observer))
}

func (t *tables) isObserved(c *Check) bool {
	return t.observations.first(byID, observationsOf(c.Node, c.ID)) != nil
}

// Observed returns the checks that need remote observers, sorted by node and ID. The channel closes when these checks,
// their definitions or the available observers may have changed.
func (s *Snapshot) Observed() ([]*Check, <-chan struct{}) {
	return visible(s, collect(s.checks.rows(checksObserved, nil))), s.watch(watchObserving())
}

// Observers returns the nodes whose agents are alive and accept checks, sorted by name.
func (s *Snapshot) Observers() []*Node {
	var out []*Node
	for n := range s.nodes.rows(nodesObserving, nil) {
		if s.alive(n.Name) && !hidden(s, n) {
			out = append(out, n)
		}
	}
	return out
}

// HasAgent reports whether a node has an agent, alive or failed.
func (s *Snapshot) HasAgent(node string) bool { return ifVisible(s, s.check(node, SerfHealth)) != nil }

// Observation returns one observer's result for a check, or nil.
func (s *Snapshot) Observation(node, check, observer string) *Observation {
	return ifVisible(s, s.observation(node, check, observer))
}

// Observations returns all results for a check, sorted by observer.
func (s *Snapshot) Observations(node, check string) []*Observation {
	return visible(s, collect(s.observations.rows(byID, observationsOf(node, check))))
}

// ObservationsBy returns all results of an observer, sorted by node and check.
func (s *Snapshot) ObservationsBy(observer string) []*Observation {
	return visible(s, collect(s.observations.rows(byObserver, observationsBy(observer))))
}

// NeedsAggregation reports whether a check's stored status differs from what its observations call for. That happens
// when an expected observer leaves without having reported.
func (s *Snapshot) Unsettled(c *Check) bool {
	status, _ := s.aggregatedStatus(c)
	return status != c.Status
}

// AsSeenBy returns a check with one observer's status and output, which are empty if it has not reported. A check
// without remote observers is returned unchanged.
func (s *Snapshot) AsSeenBy(observer string, c *Check) *Check {
	if c.Definition == nil {
		return c
	}
	k := *c
	k.Status, k.Output = "", ""
	if o := s.observation(c.Node, c.ID, observer); o != nil {
		k.Status, k.Output = o.Status, o.Output
	}
	return &k
}
