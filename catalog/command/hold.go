package command

import "muster/catalog"

// SetHold creates a hold, or replaces the reason, the end and the owner of the one with the same selection. The hold's ID and
// indexes are ignored. Without Force, it fails with Conflict if a service would lose its last healthy instance. It
// requires level 5.
type SetHold struct {
	Hold  catalog.Hold
	Force bool `json:",omitempty"`
}

// LiftHold deletes the hold with a selection. If there is none, the Result is not OK. It requires level 5.
type LiftHold struct {
	Selection catalog.Selection
	// Expired is the ModifyIndex of a hold whose time has passed, or 0. A hold that was set again since then stays.
	Expired uint64 `json:",omitempty"`
	// By is who lifts it. It is nil for the leader.
	By *catalog.HoldOwner `json:",omitempty" level:"6"`
}
