package catalog

import (
	"encoding/json"
	"fmt"
	"regexp"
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

// FireEvent appends an event. [Result.EventID] returns its ID.
type FireEvent struct {
	Name          string
	Payload       []byte `json:",omitempty"`
	NodeFilter    string `json:",omitempty"`
	ServiceFilter string `json:",omitempty"`
	TagFilter     string `json:",omitempty"`
	// Seed is a random number from the sender. The event's ID is derived from it and the raft index.
	Seed uint64
}

func (*FireEvent) kind() kind { return kindFireEvent }

// Validate returns an error for a malformed event or filter.
func (c *FireEvent) Validate() error {
	if err := c.ValidateFields(); err != nil {
		return err
	}
	for _, f := range []struct{ field, text string }{{"node", c.NodeFilter}, {"service", c.ServiceFilter}, {"tag", c.TagFilter}} {
		if _, err := CompilePattern(f.field, f.text); err != nil {
			return err
		}
	}
	return nil
}

// ValidateFields is Validate without compiling the filters. Its result is the same in every release, so the state can
// use it.
func (c *FireEvent) ValidateFields() error {
	switch {
	case c.Name == "" || HasControl(c.Name):
		return Errorf(Invalid, "name: %q is missing or has a control character", c.Name)
	case len(c.Name) > MaxEventName:
		return Errorf(Invalid, "name: has %d bytes, the limit is %d", len(c.Name), MaxEventName)
	case len(c.Payload) > MaxEventPayload:
		return Errorf(TooLarge, "the payload has %d bytes, the limit is %d", len(c.Payload), MaxEventPayload)
	case max(len(c.NodeFilter), len(c.ServiceFilter), len(c.TagFilter)) > MaxPatternBytes:
		return Errorf(Invalid, "a filter has more than %d bytes", MaxPatternBytes)
	case c.TagFilter != "" && c.ServiceFilter == "":
		return Errorf(Invalid, "tag: a filter of tags needs one of services")
	}
	return nil
}

func applyFireEvent(t *tx, c *FireEvent) (Result, error) {
	if err := c.ValidateFields(); err != nil {
		return Result{}, err
	}
	e := &Event{
		ID: eventID(c.Seed, t.index), Name: c.Name, Payload: c.Payload,
		NodeFilter: c.NodeFilter, ServiceFilter: c.ServiceFilter, TagFilter: c.TagFilter, Index: t.index,
	}
	e.Compile()
	put(t, &t.events, e)
	t.touch(resEvents)
	for t.events.len() > MaxEvents {
		oldest := t.events.first(byID, nil)
		remove(t, &t.events, oldest)
		put(t, &t.versions, &version{Resource: resEventFloor, Index: oldest.Index})
	}
	id, err := json.Marshal(e.ID)
	return Result{OK: true, Data: id}, err
}

// EventID returns the ID of the event that a FireEvent created, or "" if the result lost it.
func (r Result) EventID() string {
	var id string
	_ = json.Unmarshal(r.Data, &id) // unreadable data counts as lost
	return id
}

// eventID returns a version 4 UUID whose two halves XOR to the index. Consul's clients derive an event's index from its
// ID that way, and watches use it to skip events that they have seen.
func eventID(seed, index uint64) string {
	const version, variant = 4 << 12, 1 << 63
	low := seed&^(0xf<<12|3<<62) | version | variant
	high := low ^ index
	return fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", low>>32, low>>16&0xffff, low&0xffff, high>>48, high&(1<<48-1))
}

// eventFilters holds an event's compiled filters. An unset filter is nil.
type eventFilters struct {
	node, service, tag *regexp.Regexp
	broken             bool // a filter does not compile, so no agent matches
}

// Compile prepares the filters for Matches. It never fails: a filter that only another release accepts must not make
// the rows differ.
func (e *Event) Compile() {
	e.filters = &eventFilters{}
	for _, f := range []struct {
		text string
		into **regexp.Regexp
	}{{e.NodeFilter, &e.filters.node}, {e.ServiceFilter, &e.filters.service}, {e.TagFilter, &e.filters.tag}} {
		if f.text == "" {
			continue
		}
		re, err := CompilePattern("filter", f.text)
		if err != nil {
			e.filters.broken = true
		}
		*f.into = re
	}
}

// Matches reports whether the event is for the agent of a node with the given instances.
func (e *Event) Concerns(node string, on []*Instance) bool {
	f := e.filters
	switch {
	case f.broken, f.node != nil && !f.node.MatchString(node):
		return false
	case f.service == nil:
		return true
	}
	return slices.ContainsFunc(on, func(i *Instance) bool {
		return f.service.MatchString(i.Name) && (f.tag == nil || slices.ContainsFunc(i.Tags, f.tag.MatchString))
	})
}

// Events returns the events that keep accepts, oldest first. The query index is that of the newest one, so it can fall
// if keep changes its answer.
func (s *Snapshot) Events(keep func(*Event) bool) ([]*Event, QueryIndex) {
	m := QueryIndex{Index: max(1, s.versionIndex(resEventFloor)), Changed: s.watch(watchResource(resEvents))}
	var out []*Event
	for e := range s.events.rows(byID, nil) {
		if !keep(e) {
			continue
		}
		m.Index = e.Index
		if !hidden(s, e) {
			out = append(out, e)
		}
	}
	return out, m
}
