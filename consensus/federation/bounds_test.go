package federation

import (
	"fmt"
	"testing"
)

func TestRemovedDatacentersTakeNoRoom(t *testing.T) {
	broken := true
	views, _ := newTestViews(t, &broken)

	for n := range maxViews + 1 {
		names := []string{fmt.Sprint("site", n)}
		views.retain(names)
		if admitted := views.admit(names, true); len(admitted) != 1 {
			t.Fatalf("a new datacenter is ignored after %d whose views failed and that are gone", n)
		}
		views.follow(t.Context(), names[0])
	}
}
