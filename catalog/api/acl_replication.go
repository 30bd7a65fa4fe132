package api

import (
	"time"

	"muster/catalog/acl"
)

// ACLReplication is the state of a datacenter's copies of tokens, policies and roles.
type ACLReplication struct {
	Enabled          bool // the datacenter has a primary
	Running          bool // the leader follows it now
	SourceDatacenter string
	ReplicationType  string // "tokens" if Enabled
	// The three indexes are equal: that of the primary's last change that is copied.
	ReplicatedIndex, ReplicatedRoleIndex, ReplicatedTokenIndex uint64
	// LastSuccess is when the copies were last known to be current. Like LastError, it is zero after a change of leader.
	LastSuccess, LastError time.Time
	LastErrorMessage       string

	// Lag is the time since LastSuccess, or else since this leader began to copy. Consul lacks it, and Skipped.
	Lag time.Duration `json:",omitempty"`
	// Skipped counts the primary's rows that collide with own ones, and are not copied.
	Skipped int `json:",omitempty"`
}

// ACLPrimaryRequest names the datacenter from which tokens, policies and roles are copied.
type ACLPrimaryRequest struct {
	Primary string // the datacenter's own name ends the copying, and keeps the copies
	DryRun  bool   `json:",omitempty"` // change nothing
	Force   bool   `json:",omitempty"` // continue although rows collide, change or go
	Adopt   bool   `json:",omitempty"` // own rows that have the ID of a row of the primary become its copy
}

// ACLPrimaryResult says what an [ACLPrimaryRequest] did, or would do.
type ACLPrimaryResult struct {
	Done       bool   // false: nothing was changed
	Primary    string // empty if the datacenter copies nothing
	Collisions []acl.Collision
	// Changed and Deleted name the existing rows that get another content, or go.
	Changed, Deleted []string
	// Added names the new rows, if the primary is not the one that the copies came from, or was restored.
	Added []string `json:",omitempty"`
	// Abandons names a working primary whose revocations no longer arrive afterwards.
	Abandons string `json:",omitempty"`
}

// NeedsForce reports whether the request does something that an operator must agree to.
func (r ACLPrimaryResult) NeedsForce() bool {
	return len(r.Collisions)+len(r.Changed)+len(r.Deleted)+len(r.Added) > 0 || r.Abandons != ""
}
