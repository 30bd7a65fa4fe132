package api

import "time"

// Selection describes the instances of a hold. An instance must match all fields that are set.
type Selection struct {
	Node     string            `json:",omitempty"`
	Service  string            `json:",omitempty"`
	Tag      string            `json:",omitempty"`
	NodeMeta map[string]string `json:",omitempty"`
	Region   string            `json:",omitempty"`
	Zone     string            `json:",omitempty"`
}

// Hold keeps the instances that it selects in maintenance, including those that register later.
type Hold struct {
	ID        string // the selection as text
	Selection Selection
	Reason    string
	Until     time.Time `json:",omitzero"` // zero: until it is lifted
	// Host is the enrolled host whose own token has set the hold. It is empty if the caller may not read that node.
	Host string `json:",omitempty"`
	// HostRevoked means that this host has been revoked since.
	HostRevoked bool `json:",omitempty"`
	CreateIndex uint64
	ModifyIndex uint64
}

// HoldRequest sets the hold of a selection.
type HoldRequest struct {
	Selection Selection
	Reason    string        `json:",omitempty"`
	Expires   time.Duration `json:",omitempty"` // 0: never
	Force     bool          `json:",omitempty"` // allows a service to lose its last healthy instance
	DryRun    bool          `json:",omitempty"` // changes nothing, and needs no Force
}

// HoldPreview says what a hold takes out. It describes the catalog just before the hold.
type HoldPreview struct {
	ID       string
	Until    time.Time `json:",omitzero"`
	Services []HoldEffect
	// Partial means that the token may not read some of the selected services or nodes.
	Partial bool `json:",omitempty"`
}

// HoldEffect is what a hold does to one service.
type HoldEffect struct {
	Service  string
	Nodes    []string // of the selected instances
	Selected int      // instances that the hold selects
	Healthy  int      // the healthy ones among them
	Left     int      // healthy instances that it does not select
	// Kept and KeptAfter count the service's critical instances that a guard keeps in DNS, without and with the hold.
	Kept      int `json:",omitempty"`
	KeptAfter int `json:",omitempty"`
	// Roles are the tags of rules that lose all their present holders.
	Roles []string `json:",omitempty"`
}

// Empties reports whether the service loses its last healthy instance, or the last that a guard keeps.
func (e HoldEffect) Empties() bool {
	return e.Left == 0 && (e.Healthy > 0 || e.Kept > 0 && e.KeptAfter == 0)
}
