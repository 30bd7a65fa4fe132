package state

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"muster/catalog"
	"muster/catalog/command"
)

func eventsTable() descriptor {
	return &tableDescriptor[catalog.Event]{
		rowType: rowType[catalog.Event]{kind: recordEvent, name: "events", copied: true, decoded: (*catalog.Event).Compile},
		field:   func(t *tables) *table[catalog.Event] { return &t.events },
		indexes: []index[catalog.Event]{{order: func(a, b *catalog.Event) int {
			return cmp.Or(cmp.Compare(a.Index, b.Index), strings.Compare(a.ID, b.ID))
		}}},
	}
}

// An EventFunc gets an event before any reader does, with the rows at its index. It runs in the goroutine that applies
// commands, so it must not block. The rows are valid only during the call, and must not be watched.
type EventFunc func(e *catalog.Event, rows *Snapshot)

// OnEvent sets the function that gets each event which the state applies. Events in a loaded snapshot do not reach it.
// Call it before the first change.
func (s *State) OnEvent(f EventFunc) { s.onEvent = f }

func applyFireEvent(t *tx, c *command.FireEvent) (command.Result, error) {
	if err := c.ValidateFields(); err != nil {
		return command.Result{}, err
	}
	e := &catalog.Event{
		ID: eventID(c.Seed, t.index), Name: c.Name, Payload: c.Payload,
		NodeFilter: c.NodeFilter, ServiceFilter: c.ServiceFilter, TagFilter: c.TagFilter, Index: t.index,
	}
	e.Compile()
	put(t, &t.events, e)
	t.touch(resEvents)
	if t.onEvent != nil {
		t.onEvent(e, &Snapshot{rows: t.tables, Index: t.index})
	}

	for t.events.len() > catalog.MaxEvents {
		oldest := t.events.first(byID, nil)
		remove(t, &t.events, oldest)
		put(t, &t.versions, &version{Resource: resEventFloor, Index: oldest.Index})
	}
	id, err := json.Marshal(e.ID)
	return command.Result{OK: true, Data: id}, err
}

// eventID returns a version 4 UUID whose two halves XOR to the index. Consul's clients derive an event's index from its
// ID that way, and watches use it to skip events that they have seen.
func eventID(seed, index uint64) string {
	const version, variant = 4 << 12, 1 << 63
	low := seed&^(0xf<<12|3<<62) | version | variant
	high := low ^ index
	return fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", low>>32, low>>16&0xffff, low&0xffff, high>>48, high&(1<<48-1))
}

// Events returns the events that keep accepts, oldest first. The query index is that of the newest one, so it can fall
// if keep changes its answer.
func (s *Snapshot) Events(keep func(*catalog.Event) bool) ([]*catalog.Event, QueryIndex) {
	m := QueryIndex{Index: max(1, s.versionIndex(resEventFloor), s.RestoredIndex()), Changed: s.watch(watchResource(resEvents))}
	var out []*catalog.Event
	for e := range tablesOf(s).events.rows(byID, nil) {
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
