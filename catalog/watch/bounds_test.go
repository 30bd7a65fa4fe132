package watch

import (
	"fmt"
	"strings"
	"testing"

	"muster/catalog"
)

func TestEachOfManyEventsIsHandledOnce(t *testing.T) {
	const together = 64
	plan := &Plan{Type: "event"}
	list := func(from, to int) string {
		var events []string
		for id := from; id < to; id++ {
			events = append(events, fmt.Sprintf(`{"ID":"%d"}`, id))
		}
		return "[" + strings.Join(events, ",") + "]"
	}

	var seen Seen
	for fired := together; fired <= 3*maxSeenEvents; fired += together {
		listed := list(max(0, fired-catalog.MaxEvents), fired)
		got, after, err := plan.changes(seen, []byte(listed), uint64(fired))
		if want := list(fired-together, fired); err != nil || string(got) != want {
			t.Fatalf("the handler gets %s (error %v), want %s", got, err, want)
		}
		seen = after
	}

	if len(seen.Events) != maxSeenEvents {
		t.Errorf("%d IDs are kept, want %d", len(seen.Events), maxSeenEvents)
	}
}
