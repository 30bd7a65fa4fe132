package state

import (
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// Older releases drop the address limit when they decode a command. Their followers must keep our digest, and their
// servers below level 5. A follower that has dropped a limit must notice it after its upgrade.
func TestOlderReleasesAgreeWithoutAddressLimits(t *testing.T) {
	register := func(limit int) command.Command {
		c := instance("n1", "10.0.0.1", "web1", "web")
		c.Instance.DNS = &catalog.InstanceDNS{Priority: 1, AddressLimit: limit}
		return logged(t, c)
	}
	for level := 4; level <= 5; level++ {
		current, older := New(), NewFollower()
		apply(t, current, &command.SetLevel{Level: level})
		apply(t, older, &command.SetLevel{Level: level})
		for _, limit := range []int{1, 3, 0, 2} {
			_, changed := current.Snapshot().WatchEntries("web")
			apply(t, current, register(limit))
			apply(t, older, register(0))
			a, b := current.Snapshot(), older.Snapshot()
			if level == 4 {
				limit = 0
			} else {
				select {
				case <-changed:
				default:
					t.Errorf("limit %d leaves cached answers valid", limit)
				}
			}
			if got := a.Instance("n1", "web1").AddressLimit(); got != limit {
				t.Errorf("level %d stores %d, want %d", level, got, limit)
			}
			if a.FeedDigest(4) != b.FeedDigest(4) || (a.FeedDigest(5) == b.FeedDigest(5)) != (limit == 0) {
				t.Errorf("level %d, limit %d: the sums are %x and %x", level, limit, tablesOf(a).sums.hashes, tablesOf(b).sums.hashes)
			}
		}
	}
}
