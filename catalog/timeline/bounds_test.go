package timeline

import (
	"strings"
	"testing"
	"testing/synctest"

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
