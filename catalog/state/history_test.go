package state

import (
	"bytes"
	"reflect"
	"testing"

	"muster/catalog"
)

// TestContinue raises every mark, so that nobody can take an index of the old history for one of the new.
func TestContinue(t *testing.T) {
	s := filled(t)
	was := s.Snapshot()
	h := was.History().Branch(catalog.Lineage{9}, was.Index)
	if err := s.Continue(1000, h); err != nil {
		t.Fatal(err)
	}
	copied := New()
	if err := copied.Restore(bytes.NewReader(persistedBytes(t, s))); err != nil {
		t.Fatal(err)
	}
	for _, now := range []*Snapshot{s.Snapshot(), copied.Snapshot()} {
		_, nodes := now.Nodes()
		if p, mark := now.Pair("held"); now.Index != 1000 || nodes.Index != 1000 || mark.Index != 1000 || p == nil {
			t.Errorf("at %d: nodes %d, key %d, pair %v", now.Index, nodes.Index, mark.Index, p)
		}
		if got := now.History(); !reflect.DeepEqual(got, h) || now.MixTag() != was.MixTag() {
			t.Errorf("history %+v, want %+v", got, h)
		}
	}
	if _, mark := was.Nodes(); mark.Index >= 1000 {
		t.Errorf("the snapshot taken before changed: %d", mark.Index)
	}
	if err := s.Continue(999, h); err == nil {
		t.Error("the index went back")
	}
}
