package doctor

import (
	"time"

	"golang.org/x/sys/unix"
)

// clockSync asks the kernel whether the clock is synchronized, and for its maximum error. It changes nothing.
func clockSync() (syncState, time.Duration) {
	var t unix.Timex
	state, err := unix.Adjtimex(&t)
	if err != nil {
		return syncUnknown, 0 // containers may forbid the call
	}
	if state == unix.TIME_ERROR || t.Status&unix.STA_UNSYNC != 0 {
		return syncOff, 0
	}
	return syncOn, time.Duration(t.Maxerror) * time.Microsecond
}
