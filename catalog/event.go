package catalog

import (
	"cmp"
	"slices"
)

// Event is a user event for all agents of a datacenter, or for those that match its filters. The state keeps the last
// [MaxEvents] in log order.
type Event struct {
	ID      string // UUID
	Name    string
	Payload []byte `json:",omitempty"` // opaque; nil: none
	// The filters are unanchored RE2 patterns, and an empty one matches everything. An agent matches if its node name
	// does and one of its instances has a matching service and tag.
	NodeFilter    string `json:",omitempty"`
	ServiceFilter string `json:",omitempty"`
	TagFilter     string `json:",omitempty"`
	Index         uint64 // raft index at which it was fired

	filters *eventFilters // set by Compile and shared by all readers
}

// ExecEvent is the name of remote execution events. No other name that starts with an underscore can be fired, and no
// such event is listed.
const ExecEvent = "_rexec"

// Limits of events.
const (
	MaxEvents       = 256
	MaxEventPayload = 4 << 10
	MaxEventName    = 128
)

// eventFilters holds an event's filters. An unset filter is nil.
type eventFilters struct {
	node, service, tag *Pattern
	broken             bool // a filter does not compile, so no agent matches
}

// Compile prepares the filters for Matches. It never fails: a filter that only another release accepts must not make
// the rows differ.
func (e *Event) Compile() {
	if cmp.Or(validPattern(e.NodeFilter), validPattern(e.ServiceFilter), validPattern(e.TagFilter)) != nil {
		e.filters = &eventFilters{broken: true}
		return
	}
	e.filters = &eventFilters{node: NewPattern(e.NodeFilter), service: NewPattern(e.ServiceFilter), tag: NewPattern(e.TagFilter)}
}

// Matches reports whether the event is for the agent of a node with the given instances.
func (e *Event) Matches(node string, on []*Instance) bool {
	f := e.filters
	switch {
	case f.broken, f.node != nil && !f.node.Regexp().MatchString(node):
		return false
	case f.service == nil:
		return true
	}
	return slices.ContainsFunc(on, func(i *Instance) bool {
		return f.service.Regexp().MatchString(i.Name) && (f.tag == nil || slices.ContainsFunc(i.Tags, f.tag.Regexp().MatchString))
	})
}
