package probes

import (
	"testing"
	"testing/synctest"
	"time"
)

// The wait on one connection grows with the length of a hang. If the time before a greeting counted too, a server that
// has run for a week would be given another week on a connection that a proxy may have lost.
func TestAGreetingOfMySQLEndsTheHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tooManyConnections = "\x03\x00\x00\x00\xff\x10\x04"

		n := &countedNetwork{greeting: tooManyConnections}
		startMySQLChecks(t, n, 1, "")
		advance(week)

		n.hangs.Store(true)
		n.dials.Store(0)
		advance(2 * time.Hour)

		if got := n.dials.Load(); got < 3 {
			t.Errorf("the first two hours of a new hang have %d connections, want at least 3", got)
		}
	})
}
