// Package health decides which instances are in an answer, and why the others are not.
//
// [Of] reduces an instance's rows to what the decision reads. [Survey] adds what the other instances of the service
// contribute, and [Service.Decide] gives the [Verdict]. All three are pure. The resolver, the zone's serial and the
// history differ only in the rows and the settings that they pass.
//
// Prepared queries over HTTP, and the choice of their datacenter, use [Criteria.Healthy], which no guard affects.
package health

import (
	"time"

	"muster/catalog"
)

// The conditions of a node. The leader stores them in its check serfHealth.
const (
	// Alive means that the node's agent reports to a server.
	Alive catalog.Condition = "alive"
	// Announcing means that the agent is alive, cannot reach a server, and announces its failures by gossip.
	Announcing catalog.Condition = "announcing"
	// LostLock is Announcing for a node that has lost a lock since. A tag of its instances may name a role that has moved.
	LostLock catalog.Condition = "lost-lock"
	// Unheard means that the agent is alive, cannot reach a server, and cannot announce its failures. Only rows that
	// an old release has stored have this condition.
	Unheard catalog.Condition = "unheard"
	// Unsynced means that the agent is back after a failure, and has not reported its services yet.
	Unsynced catalog.Condition = "unsynced"
	// Dead means that nobody reaches the agent.
	Dead catalog.Condition = "dead"
)

// Unconfirmed is the condition of a critical check whose failure may be a short restart. It takes the check's own
// instance out, and ends no session.
const Unconfirmed catalog.Condition = "unconfirmed"

// Pending is the condition of a check that is critical only because it is new: it has not passed yet, and nothing has
// failed. It moves no exclusive tag.
const Pending catalog.Condition = "pending"

// Late is the condition of a passing or warning check that is slow or flaky. It changes only DNS; see late.go.
const Late catalog.Condition = "late"

// DrainOver is the condition of the maintenance that follows a drain, until the instance's probes end it.
const DrainOver catalog.Condition = "drain-over"

// The conditions of the checks that an overlay adds. The catalog never stores them.
const (
	// Uncommitted carries a change that the instance's agent knows, and the catalog lacks.
	Uncommitted catalog.Condition = "uncommitted"
	// Removed is Uncommitted for a registration that is gone.
	Removed catalog.Condition = "removed"
	// HostDown carries gossip's opinion that the instance's host is dead.
	HostDown catalog.Condition = "host-down"
)

const noServerOutput = "Agent alive, but cannot reach a server: the status of its checks may be outdated"

// nodeChecks holds the status and the texts of serfHealth in each condition. Rows from below level 5 have only
// these texts, so they must not change. [Storable] reads the table, so a new entry needs a new level.
var nodeChecks = map[catalog.Condition]catalog.Check{
	Alive:      {Status: catalog.Passing, Output: "Agent alive and reachable"},
	Announcing: {Status: catalog.Passing, Output: noServerOutput, Notes: "It announces failed instances by gossip."},
	LostLock:   {Status: catalog.Passing, Output: noServerOutput, Notes: "It announces failed instances by gossip. It has lost a lock, so its tags may be outdated."},
	Unheard:    {Status: catalog.Passing, Output: noServerOutput},
	Unsynced:   {Status: catalog.Critical, Output: "Agent is back and has not reported its services yet"},
	Dead:       {Status: catalog.Critical, Output: "Agent not live or unreachable"},
}

// NodeCheck returns the check serfHealth of a node in a condition.
func NodeCheck(node string, is catalog.Condition) *catalog.Check {
	c := nodeChecks[is]
	c.Node, c.ID, c.Name, c.Condition = node, catalog.SerfHealth, "Serf Health Status", is
	return &c
}

// NodeCondition returns the condition that a check serfHealth records. It is empty for nil and for any other check.
func NodeCondition(c *catalog.Check) catalog.Condition {
	switch {
	case c == nil || c.ID != catalog.SerfHealth:
		return ""
	case c.Condition != "":
		return c.Condition
	}
	return fromTexts(c)
}

// SameConditionInDNS reports whether the conditions of two versions of a check have the same effect on answers.
func SameConditionInDNS(a, b *catalog.Check) bool {
	return NodeCondition(a) == NodeCondition(b) && GradeOf(a) == GradeOf(b)
}

// Reports reports whether a node in a condition keeps its rows current, as far as the catalog knows. It is false for an
// agent that is alive and cannot reach a server.
func Reports(node catalog.Condition) bool {
	return node != Announcing && node != LostLock && node != Unheard
}

// Confirmed reports whether a check is critical on evidence that allows steps which are hard to undo.
func Confirmed(c *catalog.Check) bool {
	return c.Status == catalog.Critical && c.Condition != Unconfirmed
}

// FromOverlay reports whether an overlay added a check.
func FromOverlay(c *catalog.Check) bool {
	return c.Condition == Uncommitted || c.Condition == Removed || c.Condition == HostDown
}

// Storable reports whether the catalog may store a check's condition at a level. This is a rule of the
// replicated state, so a new condition needs a new level.
func Storable(level int, id string, status catalog.Status, is catalog.Condition) bool {
	if id == catalog.SerfHealth {
		return nodeChecks[is].Status == status
	}
	if is == Late {
		return status.Healthy() && level >= catalog.LevelLate
	}
	if is == DrainOver {
		return status == catalog.Critical && level >= catalog.LevelCauses
	}
	return status == catalog.Critical && (is == Unconfirmed || is == Pending && level >= catalog.LevelRoles)
}

// Result is a check's status after a probe or a heartbeat.
type Result struct {
	Status    catalog.Status
	Condition catalog.Condition // Unconfirmed, Late or empty
	LateCause catalog.LateCause // with Late
	Output    string
	Seen      time.Time
	// Reply is what the target itself has just said, before thresholds. It is empty if the target said nothing, as after
	// a timeout, a refused connection or an expired TTL.
	Reply catalog.Status
	// Restarted says that the target's listening socket has changed since the last result. Only checks of tags set it.
	Restarted bool
	// Probe is zero for a check that is not probed at an interval.
	Probe catalog.LastProbe
}

// AppliesTo reports whether a result may change a check. An unconfirmed failure takes only its own instance out. A check
// of the node would take all instances out, and a check with observers has only a vote, so both wait for the confirmation.
func (r Result) AppliesTo(c *catalog.Check) bool {
	return r.Condition != Unconfirmed || c.ServiceID != "" && c.Definition == nil
}
