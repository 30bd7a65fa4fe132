package kubernetes

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
)

// nodeName returns the node that holds a cluster's instances, and leaseNodeName the one that holds its lease.
func nodeName(cluster string) string      { return "k8s-" + cluster }
func leaseNodeName(cluster string) string { return nodeName(cluster) + ".lease" }

// clusterOf returns the cluster whose instances a node holds, or "".
func clusterOf(n *catalog.Node) string {
	if cluster := n.Meta[metaCluster]; n.Meta[catalog.MetaSource] == Kind && catalog.EqualFold(n.Name, nodeName(cluster)) {
		return cluster
	}
	return ""
}

const (
	leaseCheck = "kubernetes-sync"
	// renewInterval is how often the holder confirms that the rows are current. It is long, because each renewal is a
	// raft entry, and the leader's verdict on the holder's node tells of most failures.
	renewInterval = 30 * time.Second
	// leaseTime is how long a lease lasts without a renewal, although its holder's agent is alive.
	leaseTime = 3 * renewInterval
	// maxDistrusted limits the size of the lease. The holder logs all such nodes.
	maxDistrusted = 20
)

// lease says which agent writes a cluster's rows, and how old they are. It is stored as JSON in the notes of a check, so
// its field names must not change.
type lease struct {
	Agent      string    // node of the holder
	ClusterUID string    `json:",omitempty"` // tells clusters with the same name apart
	Confirmed  time.Time `json:",omitzero"`  // when the holder last reached the cluster's storage
	Error      string    `json:",omitempty"` // why the holder does not follow the cluster
	Refused    Refusals  `json:",omitempty"` // no reason for a takeover, because the next agent would get them too
	Distrusted []string  `json:",omitempty"` // the Kubernetes nodes whose silence the holder ignores, for doctor

	stored *catalog.Check // nil: there is no lease
}

// readLease returns a cluster's lease. One that cannot be read has no holder.
func readLease(snap *state.Snapshot, cluster string) (l lease) {
	c := snap.Check(leaseNodeName(cluster), leaseCheck)
	if c != nil && json.Unmarshal([]byte(c.Notes), &l) != nil {
		l = lease{}
	}
	l.stored = c
	return l
}

// lapse returns why the holder does not keep the rows current, or "" if it does. Another agent may then take over.
func (l *lease) lapse(snap *state.Snapshot, now time.Time) string {
	switch {
	case l.Agent == "":
		return "no agent copies the cluster"
	case l.Error != "":
		return fmt.Sprintf("agent %s: %s", l.Agent, l.Error)
	case !canWrite(snap, l.Agent):
		return fmt.Sprintf("agent %s is down, or cannot reach a server", l.Agent)
	case now.Sub(l.Confirmed) > leaseTime:
		return fmt.Sprintf("agent %s does not renew its lease", l.Agent)
	}
	return ""
}

// needsRenewal reports whether the holder must replace the lease by next. written is when it last wrote one.
func (l *lease) needsRenewal(next *lease, written, now time.Time) bool {
	switch {
	case !l.Refused.sameServices(next.Refused), !slices.Equal(l.Distrusted, next.Distrusted):
		return true
	case l.Error == "" && next.Error == "":
		return !next.Confirmed.Equal(l.Confirmed) && now.Sub(l.Confirmed).Abs() >= renewInterval
	case l.Error == next.Error:
		return false
	case l.Error == "", next.Error == "", l.Error == errConnecting.Error():
		return true
	}
	return now.Sub(written) >= renewInterval // the text of a failure may change with each attempt
}

// canWrite reports whether the leader knows a node's agent to be alive and connected.
func canWrite(snap *state.Snapshot, node string) bool {
	return snap.NodeCondition(node) == health.Alive
}

// replace returns the operation that stores the lease, unless the stored one has changed since it was read.
func (l *lease) replace(cluster string) (command.TxnOp, error) {
	notes, err := json.Marshal(l)
	c := catalog.Check{
		Node: leaseNodeName(cluster), ID: leaseCheck, Name: "Copy of the Kubernetes cluster " + cluster, Notes: string(notes),
		Status: catalog.Passing, Output: fmt.Sprintf("Agent %s writes the instances", l.Agent),
	}
	if l.Error != "" {
		c.Status, c.Output = catalog.Warning, fmt.Sprintf("The instances may be outdated. Agent %s: %s", l.Agent, l.Error)
	}
	if l.stored != nil {
		c.ModifyIndex = l.stored.ModifyIndex
	}
	return command.TxnOp{Check: &command.TxnCheck{Verb: "cas", Check: c}}, err
}

// fence returns an operation that changes nothing, and fails if the stored lease has changed since it was read.
func (l *lease) fence() command.TxnOp {
	return command.TxnOp{Check: &command.TxnCheck{Verb: "cas", Check: *l.stored}}
}
