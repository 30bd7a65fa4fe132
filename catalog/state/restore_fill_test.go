package state

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// populous is a state of so many instances that it is decoded in many pieces, with values larger than a piece.
func populous(t testing.TB) *State {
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

// TestRestoreOfManyPieces restores what is decoded by several goroutines: the rows are
// the same, each index has them in order, and what is written next has the same outcome.
func TestRestoreOfManyPieces(t *testing.T) {
	t.Run("names in one case", func(t *testing.T) { restoreMany(t, populous(t)) })
	t.Run("names in two cases", func(t *testing.T) {
		s := populous(t)
		if _, err := s.Apply(s.Applied()+1, register("Node-9", "loud")); err != nil { // of svc-1, where others are of Svc-1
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
	now := b.current.Load().tables
	holdsOrder(t, "nodes", &now.nodes.packed)
	holdsOrder(t, "instances", &now.instances.packed)
	holdsOrder(t, "checks", &now.checks.packed)
	holdsOrder(t, "keys", &now.keys)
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
		t.Error("the restored state went another way")
	}
	holdsOrder(t, "instances", &b.current.Load().instances.packed)
}

func register(node, id string) *command.Register {
	return &command.Register{Node: catalog.Node{Name: node, Address: "192.0.2.1"}, Instance: &catalog.Instance{ID: id, Name: "svc-1", Weights: catalog.DefaultWeights}}
}

// holdsOrder checks every index of a table.
func holdsOrder[T any](t *testing.T, name string, of *table[T]) {
	t.Helper()
	for i, x := range of.indexes {
		want := 0
		for row := range of.rows(byID, nil) {
			if x.includes == nil || x.includes(row) {
				want++
			}
		}
		var last *T
		got := 0
		for row := range of.rows(i, nil) {
			if last != nil && x.order(last, row) >= 0 {
				t.Fatalf("%s: index %d is out of order", name, i)
			}
			last = row
			got++
		}
		if got != want || got != of.by[i].Len() || want == 0 && i == byID {
			t.Errorf("%s: index %d has %d rows, says %d, want %d", name, i, got, of.by[i].Len(), want)
		}
	}
}

// TestRestoreOfRowsOutOfOrder restores what no Persist writes: rows in any order, and some twice.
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
	now := s.current.Load().tables
	for i := range now.instances.rows(byID, nil) {
		got = append(got, fmt.Sprint(i.Node, i.ID, ":", i.Port))
	}
	if text := strings.Join(got, " "); text != "n1:3 n2:2 n3:0 n4:4" {
		t.Error(text)
	}
	holdsOrder(t, "instances", &now.instances.packed)
}

// TestRestoreNamesTheFirstBadRow has two bad rows in different pieces, whose decoders may find them in any order.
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
