package state

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// largeState returns a state that decodes in many chunks, with values larger than a chunk.
func largeState(t testing.TB) *State {
	t.Helper()
	s := New()
	apply := func(c command.Command) {
		if _, err := s.Apply(s.Applied()+1, c); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 2500 {
		id := fmt.Sprintf("id-%d", i*7919%2500)
		apply(&command.Register{
			Node:     catalog.Node{Name: fmt.Sprintf("Node-%d", i%40), ID: fmt.Sprintf("00000000-0000-0000-0000-%012d", i%40), Address: fmt.Sprintf("10.9.0.%d", i%40)},
			Instance: &catalog.Instance{ID: id, Name: fmt.Sprintf("Svc-%d", i%300), Address: []string{"", "host.example", fmt.Sprintf("10.0.%d.%d", i%9, i%251)}[i%3], Weights: catalog.DefaultWeights},
			Checks:   []*catalog.Check{{ID: "check:" + id, ServiceID: id, Status: catalog.Passing}},
		})
	}
	for i := range 5 {
		apply(&command.SetKey{Key: fmt.Appendf(nil, "large/%d", i), Value: bytes.Repeat([]byte{byte(i)}, 3*decodeChunkBytes)})
	}
	return s
}

// A parallel restore gives the same rows, sorted indexes, and the same outcome for the next write.
func TestRestoreOfManyChunks(t *testing.T) {
	t.Run("names in one case", func(t *testing.T) { restoreMany(t, largeState(t)) })
	t.Run("names in two cases", func(t *testing.T) {
		s := largeState(t)
		if _, err := s.Apply(s.Applied()+1, register("Node-9", "loud")); err != nil { // of svc-1, while the others are of Svc-1
			t.Fatal(err)
		}
		restoreMany(t, s)
	})
}

func restoreMany(t *testing.T, a *State) {
	b := New()
	if err := b.Restore(bytes.NewReader(persistedBytes(t, a))); err != nil {
		t.Fatal(err)
	}
	for name, table := range tablesIn(tablesOf(b.Snapshot())) {
		table.checkIndexes(t, name)
	}
	for _, c := range []command.Command{
		&command.Deregister{Node: "node-7"}, &command.Deregister{Node: "node-8", ServiceID: "id-8"}, register("n", "new"),
	} {
		for _, s := range []*State{a, b} {
			if _, err := s.Apply(s.Applied()+1, c); err != nil {
				t.Fatal(err)
			}
		}
	}
	if !bytes.Equal(persistedBytes(t, a), persistedBytes(t, b)) {
		t.Error("the restored state diverged")
	}
	tablesOf(b.Snapshot()).instances.checkIndexes(t, "instances")
}

func register(node, id string) *command.Register {
	return &command.Register{Node: catalog.Node{Name: node, Address: "192.0.2.1"}, Instance: &catalog.Instance{ID: id, Name: "svc-1", Weights: catalog.DefaultWeights}}
}

// Restore accepts what Persist never writes: rows in any order, and duplicates.
func TestRestoreOfRowsOutOfOrder(t *testing.T) {
	var b bytes.Buffer
	err := New().Snapshot().persist(&b, func(p *persister) {
		for _, i := range []int{3, 1, 2, 1, 4} {
			p.record(recordInstance, &catalog.Instance{Node: "n", ID: fmt.Sprint(i), Name: "s", Port: int(p.rows)})
		}
		p.record(recordNode, &catalog.Node{Name: "N", Address: "10.0.0.1"})
	})
	if err != nil {
		t.Fatal(err)
	}
	s := New()
	if err := s.Restore(&b); err != nil {
		t.Fatal(err)
	}
	var got []string
	now := tablesOf(s.current.Load())
	for i := range now.instances.rows(byID, nil) {
		got = append(got, fmt.Sprint(i.Node, i.ID, ":", i.Port))
	}
	if text := strings.Join(got, " "); text != "n1:3 n2:2 n3:0 n4:4" {
		t.Error(text)
	}
	now.instances.checkIndexes(t, "instances")
}

// Two bad rows are in different chunks, and the workers may find them in any order.
func TestRestoreNamesTheFirstBadRow(t *testing.T) {
	var b bytes.Buffer
	err := New().Snapshot().persist(&b, func(p *persister) {
		for i := range 20_000 {
			switch i {
			case 4000, 12_000:
				p.record(recordNode, json.RawMessage(`{"Name":7}`))
			default:
				p.record(recordNode, &catalog.Node{Name: fmt.Sprintf("n%05d", i), Address: "10.0.0.1"})
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	s := New()
	for range 20 {
		if err := s.Restore(bytes.NewReader(b.Bytes())); err == nil || !strings.Contains(err.Error(), "row 4000: ") {
			t.Fatal(err)
		}
	}
	if c := s.Snapshot().Counts(); c != (catalog.Counts{}) {
		t.Errorf("%+v", c)
	}
}

func TestRestoreAtRaisesEveryIndex(t *testing.T) {
	old := New()
	for i, c := range []command.Command{
		&command.Register{Node: catalog.Node{Name: "n", Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: "a", Name: "web"}},
		&command.SetKey{Key: []byte("kept"), Value: []byte("v")},
		&command.SetKey{Key: []byte("dead"), Value: []byte("v")},
		&command.DeleteKey{Key: []byte("dead")},
	} {
		if _, err := old.Apply(uint64(i+5), c); err != nil {
			t.Fatal(err)
		}
	}
	var saved bytes.Buffer
	if err := old.Snapshot().Persist(&saved); err != nil {
		t.Fatal(err)
	}

	s := New()
	if _, err := s.Apply(900, &command.Register{Node: catalog.Node{Name: "later", Address: "10.0.0.2"}, Instance: &catalog.Instance{ID: "l", Name: "later"}}); err != nil {
		t.Fatal(err)
	}
	queryIndexes := func() map[string]QueryIndex {
		v := s.Snapshot()
		m := map[string]QueryIndex{}
		_, m["nodes"] = v.Nodes()
		_, m["services"] = v.Services()
		_, m["checks"] = v.ChecksIn("any")
		_, m["dead key"] = v.Pair("dead")
		_, m["unknown key"] = v.Pair("unknown")
		_, m["keys"] = v.Pairs("")
		for _, name := range []string{"web", "later", "unknown"} {
			m["service "+name] = v.ServiceIndex(name)
		}
		for _, name := range []string{"n", "later", "unknown"} {
			m["node "+name] = v.NodeIndex(name)
		}
		return m
	}
	before, reached := queryIndexes(), s.Reached(1000)
	if err := s.RestoreAt(bytes.NewReader(saved.Bytes()), 1000); err != nil {
		t.Fatal(err)
	}
	for name, now := range queryIndexes() {
		if now.Index != 1000 {
			t.Errorf("%s is at %d, want 1000", name, now.Index)
		}
		select {
		case <-before[name].Changed:
		default:
			t.Errorf("%s: the watch did not fire", name)
		}
	}
	select {
	case <-reached:
	default:
		t.Error("the waiter for the index was not woken")
	}
	v := s.Snapshot()
	p, _ := v.Pair("kept")
	if s.Applied() != 1000 || v.Index != 1000 || v.Node("later") != nil || v.Instance("n", "a") == nil || p == nil || p.ModifyIndex != 6 {
		t.Errorf("state at %d, rows %+v, pair %+v", s.Applied(), v.Counts(), p)
	}

	// Another state gets the same bytes, by the same restore or from a copy of the first.
	var first bytes.Buffer
	if err := v.Persist(&first); err != nil {
		t.Fatal(err)
	}
	twin, copied := New(), New()
	if err := twin.RestoreAt(bytes.NewReader(saved.Bytes()), 1000); err != nil {
		t.Fatal(err)
	}
	if err := copied.Restore(bytes.NewReader(first.Bytes())); err != nil {
		t.Fatal(err)
	}
	for _, other := range []*State{twin, copied} {
		var b bytes.Buffer
		if err := other.Snapshot().Persist(&b); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(first.Bytes(), b.Bytes()) {
			t.Error("equal restores differ")
		}
	}
}

func TestRestoreAtRefuses(t *testing.T) {
	s := New()
	if _, err := s.Apply(7, &command.SetKey{Key: []byte("k"), Value: []byte("v")}); err != nil {
		t.Fatal(err)
	}
	var saved bytes.Buffer
	if err := s.Snapshot().Persist(&saved); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name  string
		data  []byte
		index uint64
		text  string
	}{
		{"an index in the past", saved.Bytes(), 6, "its index is 7, past 6"},
		{"damage", saved.Bytes()[:saved.Len()-1], 100, "end"},
		{"something else", []byte("PK\x03\x04 and so on for a while"), 100, "not a muster catalog"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if err := s.RestoreAt(bytes.NewReader(tc.data), tc.index); err == nil || !strings.Contains(err.Error(), tc.text) {
				t.Errorf("RestoreAt: %v, want %q", err, tc.text)
			}
			if p, _ := s.Snapshot().Pair("k"); p == nil || s.Applied() != 7 {
				t.Errorf("the state changed: at %d, %+v", s.Applied(), p)
			}
		})
	}
}

func TestInspect(t *testing.T) {
	s := filled(t)
	data := persistedBytes(t, s)
	kinds, size := map[string]int{}, 8+8+1+8+32 // header and end record
	var keys []string
	content, err := Inspect(bytes.NewReader(data), func(r Row) {
		kinds[r.Kind.String()]++
		size += r.Bytes
		if (r.Kind == RowKey) != (r.Key() != "") {
			t.Errorf("key %q of a row of %v", r.Key(), r.Kind)
		}
		if r.Kind == RowKey {
			keys = append(keys, r.Key())
		}
	})
	if want := (Summary{s.Applied(), catalog.Level, s.Snapshot().Counts()}); err != nil || content != want {
		t.Errorf("%+v, %v, want %+v", content, err, want)
	}
	if size != len(data) {
		t.Errorf("rows and their framing take %d bytes, the stream has %d", size, len(data))
	}
	if want := []string{"held", "k\xff\x00", "late\xff"}; !slices.Equal(keys, want) {
		t.Errorf("keys %q, want %q", keys, want)
	}
	delete(kinds, "indexes") // one per resource
	if want := map[string]int{"nodes": 1, "services": 1, "checks": 2, "keys": 3, "sessions": 1, "lock delays": 1, "deleted keys": 1, "outcomes": 1, "autopilot": 1, "DNS zones": 1, "lineage": 1, "level": 1, "coordinates": 1, "observations": 1}; !maps.Equal(kinds, want) {
		t.Errorf("rows by kind %v, want %v", kinds, want)
	}
}

// Inspect rejects everything that Restore rejects, and trailing data.
func TestInspectRefuses(t *testing.T) {
	good := persistedBytes(t, filled(t))
	for what, data := range map[string][]byte{
		"nothing": nil, "a foreign file": []byte("PK\x03\x04, and long enough for a header"), "a cut stream": good[:len(good)-1],
		"a damaged stream": bytes.Replace(good, []byte("web1"), []byte("web2"), 1), "a longer stream": append(bytes.Clone(good), 0),
	} {
		if content, err := Inspect(bytes.NewReader(data), nil); err == nil || content != (Summary{}) {
			t.Errorf("%s: %+v, %v", what, content, err)
		}
	}
}
