package state

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// Continue raises every query index, so no index of the old lineage passes for one of the new.
func TestContinue(t *testing.T) {
	s := filled(t)
	was := s.Snapshot()
	h := was.Ancestry().Branch(catalog.Lineage{9}, was.Index)
	if err := s.Continue(1000, h); err != nil {
		t.Fatal(err)
	}
	copied := New()
	if err := copied.Restore(bytes.NewReader(persistedBytes(t, s))); err != nil {
		t.Fatal(err)
	}
	for _, now := range []*Snapshot{s.Snapshot(), copied.Snapshot()} {
		_, nodes := now.Nodes()
		if p, queryIndex := now.Pair("held"); now.Index != 1000 || nodes.Index != 1000 || queryIndex.Index != 1000 || p == nil {
			t.Errorf("at %d: nodes %d, key %d, pair %v", now.Index, nodes.Index, queryIndex.Index, p)
		}
		if got := now.Ancestry(); !reflect.DeepEqual(got, h) || now.MixTag() != was.MixTag() {
			t.Errorf("history %+v, want %+v", got, h)
		}
	}
	if _, queryIndex := was.Nodes(); queryIndex.Index >= 1000 {
		t.Errorf("the snapshot taken before changed: %d", queryIndex.Index)
	}
	if err := s.Continue(999, h); err == nil {
		t.Error("the index went back")
	}
}

func TestSetLevel(t *testing.T) {
	ours, theirs := catalog.Lineage{1}, catalog.Lineage{2}
	for _, tc := range []struct {
		name    string
		was     []command.Command
		set     command.SetLevel
		ok      bool
		level   int
		lineage catalog.Lineage
	}{
		{name: "raise", was: []command.Command{&command.SetLineage{Lineage: ours}}, set: command.SetLevel{Level: 1, Lineage: ours}, ok: true, level: 1, lineage: ours},
		{name: "again", was: []command.Command{&command.SetLineage{Lineage: ours}, &command.SetLevel{Level: 1, Lineage: ours}}, set: command.SetLevel{Level: 1, Lineage: theirs}, level: 1, lineage: ours},
		{name: "lower", was: []command.Command{&command.SetLineage{Lineage: ours}, &command.SetLevel{Level: 1, Lineage: ours}}, set: command.SetLevel{Level: 0, Lineage: ours}, level: 1, lineage: ours},
		{name: "mixed histories", was: []command.Command{&command.SetLineage{Lineage: ours}}, set: command.SetLevel{Level: 1, Lineage: theirs}, ok: true, level: 1, lineage: theirs},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := New()
			for i, c := range append(tc.was, &tc.set) {
				res, err := s.Apply(uint64(i+1), c)
				if err != nil || i == len(tc.was) && res.OK != tc.ok {
					t.Fatalf("command %d: OK %v, %v", i, res.OK, err)
				}
			}
			copied := New()
			if err := copied.Restore(bytes.NewReader(persistedBytes(t, s))); err != nil {
				t.Fatal(err)
			}
			for _, snap := range []*Snapshot{s.Snapshot(), copied.Snapshot()} {
				if snap.Level() != tc.level || snap.Lineage() != tc.lineage || snap.MixTag() == 0 {
					t.Errorf("level %d, lineage %v, digest %x", snap.Level(), snap.Lineage(), snap.MixTag())
				}
			}
		})
	}
}

// A server must not continue with rules that it does not know.
func TestUnknownLevel(t *testing.T) {
	data, err := command.Encode(&command.SetLevel{Level: catalog.Level + 1})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := command.Decode(data); err == nil || !strings.Contains(err.Error(), "upgrade this server") {
		t.Errorf("decoded: %v", err)
	}
}

func TestLineage(t *testing.T) {
	s := New()
	for i, step := range []struct {
		set  catalog.Lineage
		want string
	}{
		{catalog.Lineage{}, "ok false invalid lineage is missing"},
		{catalog.Lineage{7}, "ok true"},
		{catalog.Lineage{8}, "ok false"},
	} {
		if got := outcomeText(s.Apply(uint64(i+1), &command.SetLineage{Lineage: step.set})); got != step.want {
			t.Errorf("step %d: %s, want %s", i+1, got, step.want)
		}
	}
	if got := restoredFrom(t, s).Snapshot().Lineage(); got != (catalog.Lineage{7}) {
		t.Errorf("restored: %v", got)
	}
	fresh := New()
	if err := fresh.Restore(bytes.NewReader(discovery(t, s.Snapshot()))); err != nil || fresh.Snapshot().Lineage() != (catalog.Lineage{7}) {
		t.Errorf("a copy has lineage %v, %v", fresh.Snapshot().Lineage(), err)
	}
}

// RestoreAt starts a new lineage, whose indexes cannot be compared with the old ones.
func TestRestoreAtIsAnotherLineage(t *testing.T) {
	saved := filled(t)
	data := persistedBytes(t, saved)
	at := func(index uint64) *Snapshot {
		s := New()
		if err := s.RestoreAt(bytes.NewReader(data), index); err != nil {
			t.Fatal(err)
		}
		return s.Snapshot()
	}
	one, again, other := at(50), at(50), at(51)
	if one.Lineage() != again.Lineage() || one.Lineage() == other.Lineage() || one.Lineage() == saved.Snapshot().Lineage() {
		t.Errorf("lineages %v, %v, %v of %v", one.Lineage(), again.Lineage(), other.Lineage(), saved.Snapshot().Lineage())
	}
	_, key := one.Pair("k\xff\x00")
	_, settings := one.Autopilot()
	if key.Index != 50 || settings.Index != 50 {
		t.Errorf("a key is at %d, settings at %d, want 50", key.Index, settings.Index)
	}
}
