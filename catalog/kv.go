package catalog

import "time"

// Pair is a key with its value.
type Pair struct {
	Key         string // any bytes, 1..MaxKeyBytes of them; need not be UTF-8
	Value       []byte
	Flags       uint64 // opaque to muster
	LockIndex   uint64 // how often a session has acquired the key; deleting the key resets it
	Session     string `json:",omitempty"` // holder of the lock; empty: none
	CreateIndex uint64
	ModifyIndex uint64
}

const (
	// MaxValueBytes is the largest value of a key.
	MaxValueBytes = 512 << 10
	// MaxKeyBytes is the longest key.
	MaxKeyBytes = 4096
)

// Session holds locks. It ends when its node is removed, one of its checks fails, it is destroyed, or its TTL expires.
type Session struct {
	ID            string // UUID, chosen by the sender
	Name          string `json:",omitempty"` // free text
	Node          string
	NodeChecks    []string      `json:",omitempty"` // IDs of node checks that must not be critical
	ServiceChecks []string      `json:",omitempty"` // IDs of service checks that must not be critical
	LockDelay     time.Duration // how long its keys cannot be acquired after it ends
	Behavior      Behavior
	TTL           time.Duration // minimum lifetime after a renewal; 0: unlimited
	CreateIndex   uint64
	ModifyIndex   uint64
}

// Behavior says what happens to a session's keys when it ends.
type Behavior string

const (
	// ReleaseKeys unlocks them.
	ReleaseKeys Behavior = "release"
	// DeleteKeys deletes them.
	DeleteKeys Behavior = "delete"
)

// Limits of a session's durations.
const (
	MaxLockDelay  = time.Minute
	MinSessionTTL = 10 * time.Second
	MaxSessionTTL = 24 * time.Hour
)

// Validate returns an Invalid error if the session is malformed.
func (s *Session) Validate() error {
	switch {
	case s.ID == "" || HasControl(s.ID):
		return Errorf(Invalid, "session id %q is missing or has a control character", s.ID)
	case s.Node == "" || HasControl(s.Node):
		return Errorf(Invalid, "session: node name %q is missing or has a control character", s.Node)
	case s.Behavior != ReleaseKeys && s.Behavior != DeleteKeys:
		return Errorf(Invalid, "session: behavior %q is neither release nor delete", s.Behavior)
	case s.LockDelay < 0 || s.LockDelay > MaxLockDelay:
		return Errorf(Invalid, "session: lock delay %v is outside 0s..%v", s.LockDelay, MaxLockDelay)
	case s.TTL != 0 && (s.TTL < MinSessionTTL || s.TTL > MaxSessionTTL):
		return Errorf(Invalid, "session: TTL %v is neither 0 nor in %v..%v", s.TTL, MinSessionTTL, MaxSessionTTL)
	}
	return nil
}

// LockDelay keeps a key from being acquired after its session ended. The state has no clock, so the row stays until the
// leader's timer commits an EndDelays command.
type LockDelay struct {
	Key   string
	Delay time.Duration // counted from when the leader saw the row or took office
	Index uint64        // raft index at which the session ended
}
