package state

import (
	"bytes"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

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

// TestLevelOfTheFuture makes sure that a server does not go on with rules that it does not know.
func TestLevelOfTheFuture(t *testing.T) {
	data, err := command.Encode(&command.SetLevel{Level: catalog.Level + 1})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := command.Decode(data); err == nil || !strings.Contains(err.Error(), "upgrade this server") {
		t.Errorf("decoded: %v", err)
	}
}
