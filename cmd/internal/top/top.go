// Package top implements the live terminal view of a cluster: services by health, changes as they happen, and the
// status of the agent.
//
// [Model] holds the state of the display. Messages update it and it renders as text; it uses no clock, agent or
// terminal. [Feed] reads from an agent and produces the messages. [Run] connects both to a terminal, and [Once] builds
// a model for printing.
package top

import (
	"time"

	"muster/catalog/api"
)

// The messages that Model.Update accepts.
type (
	// Loaded carries a full read of the catalog.
	Loaded struct {
		At    time.Time
		Nodes []api.NodeInfo
	}
	// Changed carries one change of the catalog.
	Changed struct {
		At     time.Time
		Change *api.CatalogChange
	}
	// Connected reports that the change stream works again.
	Connected struct{}
	// Disconnected reports that the change stream has failed.
	Disconnected struct {
		At  time.Time
		Err error
	}
	// Clock carries the current time.
	Clock struct{ Now time.Time }
	// Size carries the size of the terminal, in cells.
	Size struct{ Width, Height int }
	// Key is a key press.
	Key struct {
		Name string // such as "a", "up", "ctrl+c"
		Text string // the text that it types, if any
	}
	// Batch is a sequence of messages.
	Batch []any
)

// Action is what the caller of Model.Update must do next.
type Action int

// The actions.
const (
	Nothing Action = iota
	Quit
	Suspend // suspend the process, as Ctrl-Z does
	Reload  // read the whole catalog again
)
