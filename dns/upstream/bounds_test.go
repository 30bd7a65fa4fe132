package upstream

import (
	"net/netip"
	"testing"
	"time"
)

func TestOneSlowReplyFades(t *testing.T) {
	const timeout = 2 * time.Second
	r := &Resolver{}
	u := newUpstream(netip.AddrPort{})

	u.answered(localhost, time.Millisecond)
	u.answered(localhost, timeout)
	if got := r.delay(u, timeout); got != timeout/2 {
		t.Errorf("after a slow reply the next is late after %v, want %v", got, timeout/2)
	}

	for range 30 {
		u.answered(localhost, time.Millisecond)
	}
	if got := r.delay(u, timeout); got != minDelay {
		t.Errorf("after 30 prompt replies the next is late after %v, want %v", got, minDelay)
	}
}
