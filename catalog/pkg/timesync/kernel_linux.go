package timesync

import (
	"time"

	"golang.org/x/sys/unix"
)

// Kernel asks the kernel whether the clock is synchronized, and for its maximum error. It changes nothing.
func Kernel() (State, time.Duration) {
	var t unix.Timex
	state, err := unix.Adjtimex(&t)
	if err != nil {
		return Unknown, 0 // containers may forbid the call
	}
	if state == unix.TIME_ERROR || t.Status&unix.STA_UNSYNC != 0 {
		return Off, 0
	}
	return On, time.Duration(t.Maxerror) * time.Microsecond
}
