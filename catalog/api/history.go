package api

import "time"

// History is a part of the timeline that the servers keep.
type History struct {
	Server string    // the server that answered
	Begins time.Time // the timeline knows nothing before this
	Ends   time.Time // the timeline is complete until this; it is in the past if the server has no leader
	Events []HistoryEvent
}

// HistoryEvent is one entry of the timeline. Servers store it as JSON, so its field names and constants are fixed.
type HistoryEvent struct {
	Time   time.Time // by the leader's clock
	Index  uint64    // of the raft log
	Kind   HistoryKind
	Action HistoryAction

	Service string `json:",omitempty"`
	Node    string `json:",omitempty"`
	// Name is the ID of an instance, a key, a token's accessor, or the name of another object.
	Name string `json:",omitempty"`
	// Prefix means that the event is about keys that start with Name.
	Prefix bool `json:",omitempty"`
	// Count is the number of writes, keys or events that this event stands for. 0 means one.
	Count int `json:",omitempty"`
	// Detail is the cause or the change, for people to read.
	Detail string         `json:",omitempty"`
	By     *HistoryAuthor `json:",omitempty"`

	// Status is the health of an instance or node after the event. It is empty once that is deregistered.
	Status string `json:",omitempty"`
	// Kept means that a guard keeps the instance in DNS after the event, although it is critical.
	Kept bool `json:",omitempty"`
	// Was is the instance or node before the event. It is nil if that was not registered.
	Was *HistoryState `json:",omitempty"`
	// EndedBy is the check that ended the session of a key. It is nil if there is none, or the reader may not see it.
	EndedBy *HistoryCheck `json:",omitempty"`
	// From is the start of a gap, which ends at Time. It is zero if the gap reaches back to the beginning.
	From time.Time `json:",omitzero"`
	// Until is the end of an outage. It is zero while the outage lasts.
	Until time.Time `json:",omitzero"`
}

// HistoryCheck is a check that failed or was removed.
type HistoryCheck struct {
	Node    string
	CheckID string
	Service string `json:",omitempty"` // empty for a check of the node
	Removed bool   `json:",omitempty"`
}

// HistoryKind says what an event is about.
type HistoryKind string

// The kinds of events.
const (
	HistoryInstance  HistoryKind = "instance"
	HistoryService   HistoryKind = "service"
	HistoryBrake     HistoryKind = "brake"
	HistoryHold      HistoryKind = "hold"
	HistoryNode      HistoryKind = "node"
	HistoryKey       HistoryKind = "key"
	HistoryToken     HistoryKind = "token"
	HistoryPolicy    HistoryKind = "policy"
	HistoryRole      HistoryKind = "role"
	HistoryMethod    HistoryKind = "auth-method"
	HistoryRule      HistoryKind = "binding-rule"
	HistoryRecord    HistoryKind = "record"
	HistoryQuery     HistoryKind = "query"
	HistorySetting   HistoryKind = "setting"
	HistoryEnrolment HistoryKind = "enrolment"
	HistoryLeader    HistoryKind = "leader"
	HistoryCluster   HistoryKind = "cluster" // concerns everything
)

// HistoryAction says what happened.
type HistoryAction string

// The actions of events.
const (
	ActionRegistered   HistoryAction = "registered"
	ActionDeregistered HistoryAction = "deregistered"
	ActionLeftDNS      HistoryAction = "left DNS"
	ActionEnteredDNS   HistoryAction = "entered DNS"
	ActionFailed       HistoryAction = "failed"
	ActionRecovered    HistoryAction = "recovered"
	ActionOutage       HistoryAction = "no healthy instance"
	ActionCreated      HistoryAction = "created"
	ActionChanged      HistoryAction = "changed"
	ActionDeleted      HistoryAction = "deleted"
	ActionLocked       HistoryAction = "locked"
	ActionUnlocked     HistoryAction = "unlocked"
	ActionEngaged      HistoryAction = "engaged"
	ActionLifted       HistoryAction = "lifted"
	ActionReleased     HistoryAction = "released"
	ActionElected      HistoryAction = "elected"
	ActionLost         HistoryAction = "lost"
	ActionRestored     HistoryAction = "restored"
	// ActionGap means that events between From and Time are missing. The event's kind and names say whose: an empty
	// name stands for all.
	ActionGap HistoryAction = "gap"
)

// HistoryState is an instance or node at one moment.
type HistoryState struct {
	Status string // passing, warning, critical or maintenance
	Why    string `json:",omitempty"` // the check or maintenance behind any status but passing
	// Agent is "announcing", "lost-lock" or "unheard" while the node's agent cannot reach a server.
	Agent string `json:",omitempty"`
	// WhenAllCritical is that key of the instance's guard. Failed means that the guard still counts its failure.
	WhenAllCritical string `json:",omitempty"`
	Failed          bool   `json:",omitempty"`
	// Late means that the instance is slow or flaky.
	Late bool `json:",omitempty"`
	// Flaky means that it is late, and known not to be slow.
	Flaky bool `json:",omitempty"`
	// Priority is dns.priority of the instance, or nil for the default.
	Priority *int `json:",omitempty"`
	// Registration is nil in an event that did not change it.
	Registration *HistoryRegistration `json:",omitempty"`
}

// HistoryRegistration is the part of a registration that DNS answers show.
type HistoryRegistration struct {
	Address string
	Port    int      `json:",omitempty"`
	Tags    []string `json:",omitempty"`
}

// HistoryAuthor says who made a change.
type HistoryAuthor struct {
	Accessor string `json:",omitempty"` // of the token; empty without ACLs
	Token    string `json:",omitempty"` // its description or its login. Without acl:read, only the host that it belongs to
	Key      string `json:",omitempty"` // the TSIG key of a DNS update
	Address  string `json:",omitempty"` // of the client; empty for an agent's own change
	Agent    string `json:",omitempty"` // the node that got the request, or that made the change
	// Via lists the addresses that the request passed between agents. Only the last is not a claim of the sender.
	Via []string `json:",omitempty"`
	// SentWith is the accessor of the token with which an agent synced a registration, if that is not Accessor.
	SentWith string `json:",omitempty"`
}

// PastService is a service at a moment in the past.
type PastService struct {
	Server    string // the server that answered
	Service   string
	At        time.Time
	Instances []PastInstance
	Braked    bool // a brake kept failed instances in DNS
	// OnlyPassing is the servers' setting at that moment. The verdicts follow it, and no agent's own.
	OnlyPassing bool
	// EmptyMs is for how many milliseconds of the requested span no listed instance was in DNS.
	EmptyMs int64    `json:",omitempty"`
	Doubts  []string // why the result may differ from what DNS answered; empty if there is no reason
}

// Further statuses of past instances.
const (
	StatusUnknown      = "unknown"      // its events were dropped
	StatusDeregistered = "deregistered" // within the ten minutes before
)

// PastInstance is an instance at a moment in the past.
type PastInstance struct {
	Node string
	ID   string
	HistoryState
	// Verdict says why the instance was in DNS or not: "healthy", a guard, or a verdict of an explanation. It is empty if the
	// status is unknown.
	Verdict string `json:",omitempty"`
	// OutMs is for how many milliseconds of the requested span it was not in DNS, and OutWhy the last reason.
	OutMs  int64          `json:",omitempty"`
	OutWhy string         `json:",omitempty"`
	Kept   bool           `json:",omitempty"` // in DNS by a guard, although critical
	Since  time.Time      `json:",omitzero"`  // its last event before that moment, if the timeline has one
	By     *HistoryAuthor `json:",omitempty"` // of that event
}
