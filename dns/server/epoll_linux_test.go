package server

import (
	"testing"

	"muster/contrib/testkit/testhost"
)

// A wrong "no" would lose the speed of batches, and no other test would notice.
func TestLinuxWakesNestedEpoll(t *testing.T) {
	testhost.SkipUnderGVisor(t, "this behaviour of epoll")

	if !nestedEpollWakesAgain() {
		t.Error("the server takes this kernel for one that cannot read in batches")
	}
}
