package consensus

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus/raftnet"
	"muster/contrib/testkit/testwait"
)

// The directory is that of a server of level 0. The test writes as early as raft would let it.
func TestTheFirstLeaderRaisesAnOldLevel(t *testing.T) {
	dir := t.TempDir()
	unpack(t, "testdata/level0.tar.gz", dir)
	cfg := config(filepath.Join(dir, "raft"))
	cfg.ID = readText(t, filepath.Join(dir, "node-id"))

	rows := state.New()
	r, err := New(cfg, rows)
	if err != nil {
		t.Fatal(err)
	}
	run(t, r)

	ctx := testwait.Context(t)
	for ctx.Err() == nil {
		if _, err := r.Apply(ctx, set("first")); err == nil {
			break
		}
		time.Sleep(50 * time.Microsecond)
	}

	snap := rows.Snapshot()
	if snap.Level() != catalog.MinLevel || snap.Lineage() == (catalog.Lineage{}) {
		t.Fatalf("after the first write, the level is %d and the lineage %v", snap.Level(), snap.Lineage())
	}
	if first, _ := snap.Pair("first"); first == nil || first.ModifyIndex != snap.Index {
		t.Errorf("the write is %+v, want it after the entry that raises the level", first)
	}
}

func TestRefuseOlderCluster(t *testing.T) {
	const thisRelease, earlierRelease = catalog.MinLevel, 0

	for _, c := range []struct {
		name          string
		own, theirs   int // the levels of the data
		theirMinLevel int
		refused       bool
	}{
		{"both are upgraded, and have old data", 9, 9, thisRelease, false},
		{"only this server is upgraded", 9, 9, earlierRelease, true},
		{"an empty server meets an old cluster", 0, 9, earlierRelease, true},
		{"an empty old server meets old data", 9, 0, earlierRelease, true},
		{"a rolling upgrade from the last release", catalog.MinLevel, catalog.MinLevel, earlierRelease, false},
		{"a server of the last release has missed the rise", catalog.MinLevel, 9, earlierRelease, false},
		{"this server has missed it", 9, catalog.MinLevel, earlierRelease, false},
		{"a new cluster of two releases", 0, 0, earlierRelease, false},
	} {
		own := raftnet.Handshake{ID: "new", Ancestry: catalog.Ancestry{Level: c.own}, MinLevel: thisRelease}
		peer := raftnet.Handshake{ID: "old", Ancestry: catalog.Ancestry{Level: c.theirs}, MinLevel: c.theirMinLevel}

		err := refuseOlderCluster(own, peer)
		if (err != nil) != c.refused {
			t.Errorf("%s: got %v, want refused=%t", c.name, err, c.refused)
		}
	}
}

// The remedy of a lineage conflict is to move the data away, which would lose it for nothing.
func TestAnOlderClusterIsNoLineageConflict(t *testing.T) {
	simulate(t, func(t *testing.T) {
		empty := newCluster(t, nil).add("")
		peer := raftnet.Handshake{ID: "old", Ancestry: catalog.Ancestry{Level: 9, Lineage: catalog.Lineage{1}}}

		own, err := handshaker{empty.Replica}.Verify(peer)
		if err == nil || !strings.Contains(err.Error(), "the server old runs an older release") {
			t.Errorf("got %v, want a refusal that names the old server", err)
		}
		if conflicts := empty.LineageConflicts(); len(conflicts) > 0 {
			t.Errorf("the refusal counts as the conflicts %v", conflicts)
		}
		if own.MinLevel != catalog.MinLevel {
			t.Errorf("the handshake has the lowest level %d, so upgraded servers would refuse each other", own.MinLevel)
		}
	})
}

// An older server stops at a command that it does not know, whichever code has sent it.
func TestLaterCommandStaysOutOfTheLog(t *testing.T) {
	r, rows := leader(t, config(t.TempDir()))
	put(t, r, "a")
	before := rows.Applied()

	_, err := r.Apply(t.Context(), &command.SetRoom{Bytes: 1})

	if catalog.CodeOf(err) != catalog.Unavailable || rows.Applied() != before {
		t.Errorf("at level %d: got %v and index %d, want a refusal at index %d", rows.Snapshot().Level(), err, rows.Applied(), before)
	}
}
