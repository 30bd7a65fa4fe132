package api

import "time"

// Pair is a key with its value.
type Pair struct {
	LockIndex   uint64
	Key         string
	Flags       uint64
	Value       []byte // base64; null when the value is empty
	Session     string `json:",omitempty"` // the session that holds the lock
	CreateIndex uint64
	ModifyIndex uint64
}

// Session is a session as the API returns it.
type Session struct {
	ID            string
	Name          string
	Node          string
	LockDelay     time.Duration // in nanoseconds
	Behavior      string
	TTL           string // such as "30s"; empty: it does not expire
	NodeChecks    []string
	ServiceChecks []ServiceCheck // null when there are none
	CreateIndex   uint64
	ModifyIndex   uint64
}

// ServiceCheck names a check of an instance on the session's node.
type ServiceCheck struct {
	ID        string
	Namespace string // always empty
}
