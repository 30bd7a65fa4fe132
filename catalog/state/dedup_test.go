package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	_ "muster/contrib/testkit/testseed"
)

func once(id byte, c command.Command) *command.Once {
	return &command.Once{ID: [16]byte{id}, Command: c}
}

func TestOnce(t *testing.T) {
	create := &command.SetKey{Key: []byte("k"), Value: []byte("mine"), CAS: true}
	tests := []struct {
		name    string
		command command.Command
		then    command.Command // applied between the first attempt and the retry
		want    string          // outcome of both attempts
	}{
		{"a write that matched", create, &command.SetKey{Key: []byte("k"), Value: []byte("theirs")}, "ok true"},
		{"a write that did not match", &command.SetKey{Key: []byte("k"), CAS: true, Index: 9}, create, "ok false"},
		{"a failure", &command.SetStatus{Node: "n1", CheckID: "c", Status: catalog.Passing}, &command.Register{
			Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}, Checks: []*catalog.Check{{ID: "c", Status: catalog.Critical}},
		}, `ok false not_found node "n1" has no check with id "c"`},
		{"a batch", &command.Batch{Commands: []command.Command{create, &command.SetKey{}, create}}, &command.DeleteKey{Key: []byte("k")},
			"ok true [ok true][ok false invalid key is missing][ok false]"},
	}
	for _, tt := range tests {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, restart %v", tt.name, restart), func(t *testing.T) {
				s := New()
				again := once(1, tt.command)
				if got := outcomeText(s.Apply(2, again)); got != tt.want {
					t.Fatalf("first: %s, want %s", got, tt.want)
				}
				apply(t, s, tt.then)
				if restart {
					s = restoredFrom(t, s)
				}
				before := answers(s.Snapshot())
				if got := outcomeText(s.Apply(9, again)); got != tt.want {
					t.Errorf("again: %s, want %s", got, tt.want)
				}
				for what, reports := range answers(s.Snapshot()) {
					if reports != before[what] {
						t.Errorf("%s was changed to %s", what, reports)
					}
				}
				if got := outcomeText(s.Apply(10, once(2, &command.SetKey{Key: []byte("other")}))); got != "ok true" {
					t.Errorf("another id: %s", got)
				}
			})
		}
	}
}

func outcomeText(r command.Result, err error) string {
	one := func(ok bool, err error) string {
		if err != nil {
			return fmt.Sprintf("ok %v %s %v", ok, catalog.CodeOf(err), err)
		}
		return fmt.Sprint("ok ", ok)
	}
	text := one(r.OK, err)
	for i, o := range r.Batch {
		if i == 0 {
			text += " "
		}
		text += "[" + one(o.OK, o.Err) + "]"
	}
	return text
}

func restoredFrom(t *testing.T, s *State) *State {
	t.Helper()
	fresh := New()
	if err := fresh.Restore(bytes.NewReader(persistedBytes(t, s))); err != nil {
		t.Fatal(err)
	}
	return fresh
}

// numbered returns the i-th of a series of writes to one key.
func numbered(i int) *command.Once {
	o := &command.Once{Command: &command.SetKey{Key: []byte("k"), Value: fmt.Append(nil, i)}}
	binary.BigEndian.PutUint64(o.ID[:], uint64(i)+1) // IDs begin with the time
	return o
}

// An outcome lasts for DedupWindow after its latest attempt.
func TestOnceExpires(t *testing.T) {
	for _, restart := range []bool{false, true} {
		s := New()
		at := func(index uint64, i int, want string) {
			t.Helper()
			if restart {
				s = restoredFrom(t, s)
			}
			if _, err := s.Apply(index, numbered(i)); err != nil {
				t.Fatal(err)
			}
			if p, _ := s.Snapshot().Pair("k"); string(p.Value) != want {
				t.Errorf("index %d, restart %t: after %d, k is %s, want %s", index, restart, i, p.Value, want)
			}
		}
		for i := range 20 {
			at(uint64(10+i), i, fmt.Sprint(i))
		}
		at(10+DedupWindow, 0, "19") // the first one again
		at(11+DedupWindow, 100, "100")
		at(11+2*DedupWindow, 0, "100") // it was retried in between
		if n := tablesOf(s.Snapshot()).dedup.len(); n != 21 {
			t.Errorf("%d entries; a retry must not evict any", n)
		}
		at(20+2*DedupWindow, 101, "101")
		if n := tablesOf(s.Snapshot()).dedup.len(); n != 22-maxDedupEvictions {
			t.Errorf("%d are remembered, want so few less: %d", n, maxDedupEvictions)
		}
		for i := range 3 {
			at(uint64(21+2*DedupWindow+i), 200+i, fmt.Sprint(200+i))
		}
		if n := tablesOf(s.Snapshot()).dedup.len(); n != 5 { // 0, 101, 200, 201 and 202
			t.Errorf("%d are remembered", n)
		}
		at(30+2*DedupWindow, 5, "5")
	}
}

// The oldest outcomes are dropped at the size limit, and cost the same after a restart.
func TestOnceIsBounded(t *testing.T) {
	s := New()
	apply(t, s, numbered(0))
	const each = 256 + maxDedupData // an outcome with data
	const fit = maxDedupBytes / each
	for i := range fit + 1 {
		o := numbered(i + 1)
		o.Command = &command.FireEvent{Name: "deploy", Seed: uint64(i)}
		apply(t, s, o)
	}
	n, charged := tablesOf(s.Snapshot()).dedup.len(), tablesOf(s.current.Load()).dedupBytes
	if n != fit || charged != fit*each {
		t.Errorf("%d are remembered, charged with %d bytes", n, charged)
	}
	if after := tablesOf(restoredFrom(t, s).current.Load()).dedupBytes; after != charged {
		t.Errorf("charged with %d bytes after a restart, %d before", after, charged)
	}
}

// BenchmarkDedupTable reports the heap and snapshot size of a full window of outcomes.
func BenchmarkDedupTable(b *testing.B) {
	for b.Loop() {
		s := New()
		if _, err := s.Apply(1, numbered(0)); err != nil {
			b.Fatal(err)
		}
		heap := func() uint64 {
			var m runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&m)
			return m.HeapAlloc
		}
		before, saved := heap(), len(persistedBytes(b, s))
		for i := range DedupWindow {
			if _, err := s.Apply(uint64(i+2), numbered(i+1)); err != nil {
				b.Fatal(err)
			}
		}
		b.ReportMetric(float64(heap()-before)/DedupWindow, "heap-B/outcome")
		b.ReportMetric(float64(len(persistedBytes(b, s))-saved)/DedupWindow, "snapshot-B/outcome")
		runtime.KeepAlive(s)
	}
}

// A Once fails if it may be the retry of one whose outcome was dropped.
func TestOnceComesTooLate(t *testing.T) {
	write := func(id byte, origin uint64) *command.Once {
		return &command.Once{ID: [16]byte{id}, Origin: origin, Command: &command.SetKey{Key: []byte{'k', id}}}
	}
	s := New()
	at := func(index uint64, c *command.Once, want error) {
		t.Helper()
		s = restoredFrom(t, s)
		res, err := s.Apply(index, c)
		if !errors.Is(err, want) || res.OK != (want == nil) || want != nil && (catalog.CodeOf(err) != catalog.Unavailable || !errors.Is(err, command.ErrOutcomeUnknown)) {
			t.Errorf("%d of %d at %d: %+v, %v; want %v", c.ID[0], c.Origin, index, res, err, want)
		}
	}
	const span = DedupWindow
	at(10, write(1, 8), nil)
	at(20, write(2, 8), nil)
	at(span, write(2, 8), nil) // remembered, whatever its origin
	at(span+1, write(3, 5), nil)
	at(span+12, write(4, span), nil) // the first, applied at 10, is dropped
	at(span+13, write(1, 8), command.ErrTooLate)
	at(span+14, write(5, 9), command.ErrTooLate) // it is new, but the state cannot know that
	at(span+15, write(6, 10), nil)
	at(span+16, write(7, 0), nil)
	at(span+17, write(2, 8), nil)
	if p, _ := s.Snapshot().Pair("k\x01"); p == nil || p.ModifyIndex != 10 {
		t.Errorf("it was applied again: %+v", p)
	}
	if p, _ := s.Snapshot().Pair("k\x05"); p != nil {
		t.Errorf("the command was applied, but reported as not applied: %+v", p)
	}
	// A command sent before a restore must not apply after it.
	file := persistedBytes(t, s)
	if err := s.RestoreAt(bytes.NewReader(file), span+30); err != nil {
		t.Fatal(err)
	}
	at(span+31, write(8, span+29), command.ErrTooLate)
	at(span+32, write(9, span+30), nil)
}

// The outcomes in a restored snapshot expire later. A retry from before the restore is then still too late.
func TestOnceFloorStaysAfterARestore(t *testing.T) {
	const restored = 2 * DedupWindow
	write := &command.SetKey{Key: []byte("k")}
	s := newAtLevel(t, catalog.LevelFloors)
	apply(t, s, once(1, write))
	if err := s.RestoreAt(bytes.NewReader(persistedBytes(t, s)), restored); err != nil {
		t.Fatal(err)
	}
	apply(t, s, once(2, write))

	_, err := s.Apply(s.Applied()+1, &command.Once{ID: [16]byte{3}, Origin: restored - 1, Command: write})
	if !errors.Is(err, command.ErrTooLate) {
		t.Errorf("the retry got %v, want %v", err, command.ErrTooLate)
	}
}

func TestOnceOnTheWire(t *testing.T) {
	c := &command.Once{ID: [16]byte{1, 2, 0xff}, Command: &command.Batch{Commands: []command.Command{&command.SetKey{Key: []byte("k")}, &command.Deregister{Node: "n"}}}}
	data, err := command.Encode(c)
	if err != nil {
		t.Fatal(err)
	}
	back, err := command.Decode(data)
	if err != nil {
		t.Fatal(err)
	}
	if o, ok := back.(*command.Once); !ok || o.ID != c.ID || len(o.Command.(*command.Batch).Commands) != 2 {
		t.Errorf("%T %+v", back, back)
	}
	if data, err := command.Encode(&command.Once{}); err == nil {
		t.Errorf("a once without command is encoded as %q", data)
	}
	for _, c := range []*command.Once{{}, once(1, once(2, &command.SetKey{Key: []byte("k")}))} {
		if _, err := New().Apply(1, c); catalog.CodeOf(err) != catalog.Invalid {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
