package catalog

import "strconv"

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
