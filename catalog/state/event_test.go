package state

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"uuid"

	"muster/catalog"
	"muster/catalog/command"
)

func every(*catalog.Event) bool { return true }

func TestEventsAreKeptInOrder(t *testing.T) {
	s := New()
	for i := range catalog.MaxEvents + 3 {
		res, err := s.Apply(uint64(10+i), &command.FireEvent{Name: fmt.Sprint("e", i%2), Seed: uint64(i) << 50})
		if _, invalid := uuid.Parse(res.EventID()); err != nil || !res.OK || invalid != nil {
			t.Fatalf("event %d: %+v, %v", i, res, err)
		}
	}
	rows, queryIndex := s.Snapshot().Events(every)
	if len(rows) != catalog.MaxEvents || rows[0].Index != 13 || queryIndex.Index != rows[catalog.MaxEvents-1].Index {
		t.Errorf("%d events from %d, marked %d", len(rows), rows[0].Index, queryIndex.Index)
	}
	if !slices.IsSortedFunc(rows, func(a, b *catalog.Event) int { return int(a.Index) - int(b.Index) }) {
		t.Error("they are out of order")
	}
	if none, queryIndex := s.Snapshot().Events(func(*catalog.Event) bool { return false }); len(none) != 0 || queryIndex.Index != 12 {
		t.Errorf("an empty result has index %d, want that of the newest dropped event", queryIndex.Index)
	}
	if again := restoredState(t, s); !bytes.Equal(persistedBytes(t, again), persistedBytes(t, s)) {
		t.Error("events do not outlive a snapshot")
	}
}

func restoredState(t *testing.T, s *State) *State {
	t.Helper()
	out := New()
	if err := out.Restore(bytes.NewReader(persistedBytes(t, s))); err != nil {
		t.Fatal(err)
	}
	return out
}

// Consul's clients derive an event's index from its ID.
func TestEventIDEncodesTheIndex(t *testing.T) {
	for _, seed := range []uint64{0, 1<<64 - 1, 0x1234567890abcdef} {
		for _, index := range []uint64{1, 77, 1 << 40} {
			id := eventID(seed, index)
			u, err := uuid.Parse(id)
			if err != nil || u[6]>>4 != 4 || u[8]>>6 != 0b10 {
				t.Fatalf("%s is not a UUID of version 4 in the variant of RFC 9562: %v", id, err)
			}
			hex := strings.ReplaceAll(id, "-", "")
			low, _ := strconv.ParseUint(hex[:16], 16, 64)
			high, _ := strconv.ParseUint(hex[16:], 16, 64)
			if low^high != index {
				t.Errorf("%s says %d, want %d", id, low^high, index)
			}
		}
	}
}

func TestEventMatches(t *testing.T) {
	on := []*catalog.Instance{{Name: "web", Tags: []string{"v1", "blue"}}, {Name: "db", Tags: []string{"primary"}}}
	for _, tt := range []struct {
		node, service, tag string
		want               bool
	}{
		{"", "", "", true},
		{"^n1$", "", "", true},
		{"1", "", "", true},
		{"n2", "", "", false},
		{"", "web|cache", "", true},
		{"", "^we$", "", false},
		{"", "web", "v1", true},
		{"", "web", "primary", false}, // a tag of another service
		{"", "db", "prim", true},
		{"n1", "db", "^primary$", true},
		{"n2", "db", "^primary$", false},
		{"(", "", "", false}, // accepted by another release
	} {
		e := &catalog.Event{NodeFilter: tt.node, ServiceFilter: tt.service, TagFilter: tt.tag}
		e.Compile()
		if got := e.Matches("n1", on); got != tt.want {
			t.Errorf("node %q service %q tag %q: %t", tt.node, tt.service, tt.tag, got)
		}
	}
}

func TestBadEvents(t *testing.T) {
	long := strings.Repeat("x", catalog.MaxPatternBytes+1)
	for want, c := range map[string]*command.FireEvent{
		`name: "" is missing or has a control character`:     {},
		`name: "a\nb" is missing or has a control character`: {Name: "a\nb"},
		"name: has 129 bytes, the limit is 128":              {Name: long[:129]},
		"the payload has 4097 bytes, the limit is 4096":      {Name: "e", Payload: make([]byte, catalog.MaxEventPayload+1)},
		"a filter has more than 512 bytes":                   {Name: "e", NodeFilter: long},
		"tag: a filter of tags needs one of services":        {Name: "e", TagFilter: "x"},
	} {
		s := New()
		if _, err := s.Apply(1, c); err == nil || err.Error() != want {
			t.Errorf("%v, want %s", err, want)
		}
		if rows, _ := s.Snapshot().Events(every); len(rows) > 0 {
			t.Errorf("%s: it was fired", want)
		}
	}
	bad := &command.FireEvent{Name: "e", ServiceFilter: "("}
	if err := bad.Validate(); err == nil || !strings.HasPrefix(err.Error(), "service: error parsing regexp") {
		t.Errorf("%v", err)
	}
	if _, err := New().Apply(1, bad); err != nil {
		t.Errorf("applying an event depends on whether its pattern compiles: %v", err)
	}
}
