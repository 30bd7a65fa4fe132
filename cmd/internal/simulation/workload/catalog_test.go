package workload

import "testing"

func TestOutdatedReads(t *testing.T) {
	write := sighting{act: setKey, call: 0, ret: 100, index: 7}
	for name, row := range map[string]struct {
		read     sighting
		outdated bool
	}{
		"it sees the write":    {sighting{act: readConsistent, call: 101, ret: 110, index: 7}, false},
		"during the write":     {sighting{act: readConsistent, call: 99, ret: 110, index: 6}, false},
		"after the write":      {sighting{act: readConsistent, call: 101, ret: 110, index: 6}, true},
		"within the lease":     {sighting{act: readDefault, call: 149, ret: 160, index: 6}, false},
		"after the lease, too": {sighting{act: readDefault, call: 151, ret: 160}, true},
	} {
		if found := outdatedReads([]sighting{write, row.read}, 50); len(found) > 0 != row.outdated {
			t.Errorf("%s: %q", name, found)
		}
	}
}
