package timeline

import (
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"unsafe"
	"weak"

	"muster/catalog"
	"muster/catalog/api"
)

func TestAFullQueueLeavesAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, t.TempDir())
		s.commit(nil, set("before", ""))
		s.Sync()

		full := queue{events: make([]api.HistoryEvent, maxQueued)}
		if full.add(api.HistoryEvent{}) {
			t.Error("a full queue grows")
		}

		full.events = nil // writing them would take seconds
		s.mu.Lock()
		s.queue = full
		s.mu.Unlock()
		s.Sync()
		s.commit(nil, set("after", ""))

		got := describe(s.events(Query{}, nil))
		for _, want := range []string{"key before", "could not keep up", "key after"} {
			if !strings.Contains(got, want) {
				t.Errorf("the history lacks %q:\n%s", want, got)
			}
		}
	})
}

func TestTheQueueCountsFormerTags(t *testing.T) {
	const size = 1 << 20
	tags := []string{strings.Repeat("x", size)}

	var q queue
	for range maxQueuedBytes/size + 1 {
		q.add(api.HistoryEvent{Was: &api.HistoryState{Registration: &api.HistoryRegistration{Tags: tags}}})
	}

	if !q.dropped {
		t.Errorf("the queue holds %d events of a MiB each", len(q.events))
	}
}

func TestQueuedEventsKeepNoRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, t.TempDir())
		s.commit(nil, register("n1", "first", "old-tag"), status("n1", "first", catalog.Critical, ""))
		row := weak.Make(unsafe.StringData(s.state.Snapshot().Instance("n1", "first").ID))

		s.commit(nil, register("n1", "first", "new-tag"))
		runtime.GC()

		if row.Value() != nil {
			t.Error("the former row of the instance is still in memory")
		}
		runtime.KeepAlive(s)
	})
}
