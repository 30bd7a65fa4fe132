package catalog

import (
	"errors"
	"time"
)

// Consistency says which index a read waits for before it reads the local state.
type Consistency int

const (
	// Default waits for the leader's index, trusting the leader's lease.
	Default Consistency = iota
	// Stale does not wait. Any agent answers from its own copy.
	Stale
	// Consistent waits for the leader's index, confirmed by a quorum.
	Consistent
	// WithPrimary is like Default. In a secondary datacenter, the leader first lets its copies of tokens catch up with the
	// primary, if that is in reach.
	WithPrimary
)

// Freshness describes how current a read was.
type Freshness struct {
	KnownLeader bool          // a leader was known when the read was served
	LastContact time.Duration // time since the state was last known to be current; 0 on the leader
}

// ErrBehind means that this agent's state is too old for a read and will not catch up soon. Nothing was done, so the
// whole request can go to a server that is current.
var ErrBehind = errors.New("the catalog of this agent is behind")

// Counts holds the number of rows in the main tables.
type Counts struct{ Nodes, Instances, Checks, Keys int }
