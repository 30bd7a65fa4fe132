package catalog

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Check is the last reported health of a node or of one instance.
type Check struct {
	Node        string // name of its node
	ID          string // unique on its node
	Name        string // free text
	Status      Status
	Condition   Condition `json:",omitempty" level:"5"`
	LateCause   LateCause `json:",omitempty" level:"9"` // refines the condition of a late check, and moves no index either
	Notes       string    `json:",omitempty"`           // free text
	Output      string    `json:",omitempty"`           // output of the last probe, at most MaxCheckOutput bytes
	ServiceID   string    `json:",omitempty"`           // empty for a check of the node itself
	ServiceName string    `json:",omitempty"`           // copied from the instance
	ServiceTags []string  `json:",omitempty"`           // copied from the instance
	Type        string    `json:",omitempty"`           // kind of probe, one of [Kinds] or ""
	Interval    string    `json:",omitempty"`           // a Go duration, for display
	Timeout     string    `json:",omitempty"`           // a Go duration, for display
	// Definition tells remote observers how to probe; see [CheckDefinition.Probe]. It is nil for a check that only its
	// owner probes. It must not be modified.
	Definition   *CheckDefinition `json:",omitempty"`
	DefinedIndex uint64           `json:",omitempty"` // raft index of the last change to Definition, or 0
	CreateIndex  uint64
	ModifyIndex  uint64
}

// Condition refines a check's status; package health has the values. It is part of no digest,
// and a change of it alone moves no index. The HTTP API's checks do not show it.
type Condition string

// MaxCheckOutput is how many bytes of a probe's output are kept.
const MaxCheckOutput = 4096

// untilLayout ends the notes of maintenance that expires. The catalog has no other record of that time.
const untilLayout = " (until " + time.RFC3339 + ")"

// DrainOverNotes are the notes of the maintenance that follows a drain, until the instance's probes end it.
const DrainOverNotes = "The drain is over, and the instance waits for its checks to pass again."

// MaintenanceNotes returns the notes of an agent's maintenance check. A zero time means that it has no end.
func MaintenanceNotes(reason string, until time.Time) string {
	if until.IsZero() {
		return reason
	}
	return reason + until.Format(untilLayout)
}

// IsEndlessMaintenance reports whether a check is an agent's maintenance, and has no time at which it expires.
func (c *Check) IsEndlessMaintenance() bool {
	if c.Origin() != FromMaintenance {
		return false
	}
	_, err := time.Parse(untilLayout, c.Notes[max(strings.LastIndex(c.Notes, " (until "), 0):])
	return err != nil
}

// MaxMaintenance is the longest time for maintenance or a hold that ends by itself.
const MaxMaintenance = 365 * 24 * time.Hour

// MaintenanceEnd returns when maintenance or a hold ends, rounded up to a second.
func MaintenanceEnd(now time.Time, lasts time.Duration) time.Time {
	return now.Add(lasts + time.Second - 1).UTC().Truncate(time.Second)
}

// SameAs reports whether two checks are equal apart from their indexes, and their condition with its cause.
func (c *Check) SameAs(o *Check) bool {
	return c.Output == o.Output && c.SameButOutput(o)
}

// SameButOutput is like SameAs, but ignores the output too.
func (c *Check) SameButOutput(o *Check) bool {
	return c.Node == o.Node && c.ID == o.ID && c.Name == o.Name && c.Status == o.Status && c.Notes == o.Notes &&
		c.ServiceID == o.ServiceID && c.ServiceName == o.ServiceName && slices.Equal(c.ServiceTags, o.ServiceTags) &&
		c.Type == o.Type && c.Interval == o.Interval && c.Timeout == o.Timeout && c.SameProbe(o)
}

// Explains reports whether a check that does not pass has output, and had none before. A new check is critical until its
// first result, so that result may change only the output.
func (c *Check) Explains(before *Check) bool {
	return c.Status != Passing && c.Output != "" && before.Output == ""
}

// SameProbe reports whether remote observers probe two checks in the same way.
func (c *Check) SameProbe(o *Check) bool {
	return c.Definition == o.Definition || reflect.DeepEqual(c.Definition, o.Definition)
}

// Status is the health of a check. [Worst] derives that of an instance or node.
type Status string

// The statuses, from best to worst.
const (
	Passing  Status = "passing"
	Warning  Status = "warning"
	Critical Status = "critical"
	// Maintenance is never stored. [Worst] returns it for a maintenance check.
	Maintenance Status = "maintenance"
)

// Valid reports whether a check may have this status.
func (s Status) Valid() bool { return s == Passing || s == Warning || s == Critical }

// Healthy reports whether DNS answers include an instance with this status by default.
func (s Status) Healthy() bool { return s == Passing || s == Warning }

// Rank orders statuses from best (0) to worst.
func (s Status) Rank() int {
	switch s {
	case Maintenance:
		return 3
	case Critical:
		return 2
	case Warning:
		return 1
	default:
		return 0
	}
}

// IDs of built-in checks. The IDs are Consul's.
const (
	// SerfHealth is the node check that reports whether its agent is alive.
	SerfHealth = "serfHealth"
	// NodeMaintenance is the check that takes a whole node out of service.
	NodeMaintenance = "_node_maintenance"
	// ServiceMaintenancePrefix, followed by a service id, is the check that takes one instance out of service.
	ServiceMaintenancePrefix = "_service_maintenance:"
	// ServersService is the service that lists the servers.
	ServersService = "consul"
)

const lostTagCheckPrefix = "_lost_tag:"

// MarksLostTag reports whether a check has an ID from [LostTagCheckID].
func (c *Check) MarksLostTag() bool { return strings.HasPrefix(c.ID, lostTagCheckPrefix) }

// LostTagCheckID returns the ID of the check that an overlay adds when it takes a tag from an instance. The tag is
// quoted, because both tags and IDs may contain colons.
func LostTagCheckID(instanceID, tag string) string {
	return lostTagCheckPrefix + instanceID + ":" + strconv.Quote(tag)
}

// Worst returns the worst status among checks. It is Passing if there are none, and Maintenance if one is a maintenance
// check.
func Worst(checks []*Check) Status {
	worst := Passing
	for _, c := range checks {
		s := c.Status
		if c.IsMaintenance() {
			s = Maintenance
		}
		if s.Rank() > worst.Rank() {
			worst = s
		}
	}
	return worst
}

// CheckState is what a probing agent knows about a check. The catalog receives a new status immediately, new output
// later, and never the times.
type CheckState struct {
	Status Status
	Output string
	// Since is when the status was first seen. With OrBefore, it is when the check was registered or loaded after a
	// restart.
	Since time.Time
	// OrBefore means that the status may be older than Since, because no result has changed it.
	OrBefore bool
	// Transitions holds up to MaxTransitions recent status changes, oldest first. It must not be modified.
	Transitions []Transition
	// Listener says whether the check's own agent watches the listening socket of its target.
	Listener ListenerState
	// Strain is known only to the check's own agent.
	Strain Strain
	// LastProbe is known only to the check's own agent.
	LastProbe LastProbe
	// Unprobed is known only to the check's own agent.
	Unprobed Unprobed
	// Awaited says that a drain is over, and that the instance stays in maintenance until this check has judged it. Only
	// the check's own agent knows that.
	Awaited bool
}

// LastProbe is the latest probe of a check that has given a result. The zero value means none.
type LastProbe struct {
	Started time.Time
	Result  Status // before thresholds
}

// Unprobed says that the agent cannot run a check's probes, so that its status is old. The zero value means that it can.
type Unprobed struct {
	Since time.Time // of the first attempt that gave no result
	Why   string    // the error of the latest one
	// TurnedAway says that the cause is not the agent's: a database is full, or refuses the login.
	TurnedAway bool
}

// MaxTransitions is how many status changes are kept per check.
const MaxTransitions = 20

// Transition is one change of a check's status, as a probing agent saw it.
type Transition struct {
	At     time.Time // when the deciding result arrived
	From   Status
	To     Status
	Reason string // first line of that result's output; may be empty
}

// reasonBytes keeps a transition's reason to one readable line.
const reasonBytes = 200

// AppendTransition returns a copy of transitions with one more transition, dropping the oldest beyond MaxTransitions.
func AppendTransition(transitions []Transition, at time.Time, from, to Status, output string) []Transition {
	kept := transitions[max(0, len(transitions)-MaxTransitions+1):]
	out := append(make([]Transition, 0, len(kept)+1), kept...)
	return append(out, Transition{At: at, From: from, To: to, Reason: FirstLine(output)})
}

// FirstLine returns the first non-empty line of output, cut to a readable length. It copies the line, so that a transition
// does not keep all of output alive.
func FirstLine(output string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(output), "\n")
	line = strings.TrimSpace(line)
	if len(line) > reasonBytes {
		cut := reasonBytes
		for cut > 0 && !utf8.RuneStart(line[cut]) {
			cut--
		}
		line = line[:cut]
	}
	return strings.Clone(line)
}

// ListenerState says whether an agent watches the listening socket of a check's target. A watched check is probed
// immediately when the socket closes or opens. Empty means unknown, or that the check has no such socket.
type ListenerState string

// The states of a listener.
const (
	ListenerWatched     ListenerState = "watched"
	ListenerClosed      ListenerState = "closed"
	ListenerHidden      ListenerState = "hidden"
	ListenerRemote      ListenerState = "remote"
	ListenerUnavailable ListenerState = "unavailable"
	ListenerOff         ListenerState = "off"
)

// Describe explains the state to an operator.
func (l ListenerState) Describe() string {
	const interval = "The check runs only at its interval: "
	switch l {
	case ListenerWatched:
		return "The agent watches the listening socket, and probes at once when it closes."
	case ListenerClosed:
		return "Nothing listens on the port. The agent probes at once when a socket opens."
	case ListenerHidden:
		return interval + "the port answers without a visible listening socket, as with a NAT rule."
	case ListenerRemote:
		return interval + "its target is on another host."
	case ListenerUnavailable:
		return interval + "the agent cannot look up listening sockets; its log says why."
	case ListenerOff:
		return interval + "disable_listener_watch is set, or the agent does not run on Linux."
	}
	return ""
}
