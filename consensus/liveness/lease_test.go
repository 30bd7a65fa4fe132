package liveness

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// Nobody asks for the leases while the cluster has no leader.
func TestLeasesOfNamesThatNeverRepeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perSecond = 100
		var table LeaseTable
		for i := range 100_000 {
			table.Renew(HolderOf(fmt.Sprint("host", i), "10.0.0.1"))
			if len(table.ends) > 2*perSecond {
				t.Fatalf("%d leases after %d names", len(table.ends), i+1)
			}
			time.Sleep(time.Second / perSecond)
		}
		if got := len(table.Await(t.Context(), 0).Holders); got != perSecond-1 {
			t.Errorf("%d leases are reported, want those of the last second", got)
		}
	})
}
