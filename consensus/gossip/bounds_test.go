package gossip

import (
	"net/netip"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestFormerAddressesAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Sockets{blocked: map[netip.AddrPort]time.Time{}}
		at := netip.MustParseAddrPort("10.0.0.1:8301")

		for range 100 {
			time.Sleep(blockTime * 2 / 3)
			next := netip.AddrPortFrom(at.Addr().Next(), at.Port())
			s.block(at, next)
			at = next
		}

		if len(s.blocked) != 2 {
			t.Errorf("%d addresses are kept, want the 2 that are still blocked", len(s.blocked))
		}
	})
}

func TestAWarningPersistsAfterManyKinds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &libraryLog{streaks: map[string]streak{}}
		for n := range 1000 {
			l.persists(strconv.Itoa(n))
		}
		if len(l.streaks) > 64 {
			t.Errorf("%d kinds are kept, want at most 64", len(l.streaks))
		}

		for range persistentCount {
			l.persists("new")
		}
		time.Sleep(persistentTime)
		if !l.persists("new") {
			t.Error("a warning that keeps coming is not reported")
		}
	})
}
