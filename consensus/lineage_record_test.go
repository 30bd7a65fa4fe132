package consensus

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"muster/metrics"
)

func TestConflictWithAVanishedPeerEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &lineageRecord{
			log: slog.New(slog.DiscardHandler), metrics: metrics.New(metrics.Build{}).Raft, conflicts: map[string]*seenConflict{},
		}

		l.recordConflict("wiped", &LineageConflict{Peer: "wiped", Reason: "another cluster"})
		for range 3 {
			l.recordConflict("running", &LineageConflict{Peer: "running", Reason: "another cluster"})
			time.Sleep(conflictLifetime / 2)
		}

		if got := l.allConflicts(); len(got) != 1 || got[0].Peer != "running" {
			t.Errorf("the conflicts are %v, want only that with the running peer", got)
		}
	})
}
