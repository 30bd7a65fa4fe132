package enroll

import (
	"fmt"
	"io"
	"time"

	"muster/catalog/pkg/timesync"
)

// checkClock refuses to found a cluster under a clock that is surely wrong, and warns of one that may be. The CA gets its
// dates from this clock: one that is made in 1970 has expired for good. committed is zero if it is not known.
func checkClock(warnings io.Writer, now, committed time.Time, synced timesync.State) error {
	const remedy = "for example with `timedatectl set-ntp true`"
	here := now.UTC().Format(time.RFC3339)

	if !committed.IsZero() && now.Before(committed.AddDate(-1, 0, 0)) {
		return fmt.Errorf("this machine's clock says %s, but this program is not older than %s: set the clock first, %s",
			here, committed.UTC().Format(time.DateOnly), remedy)
	}

	if synced == timesync.Off {
		fmt.Fprintf(warnings, "Warning: this machine's clock is not synchronized, and certificates get their dates from it. It says %s. Synchronize it, %s.\n",
			here, remedy)
	}
	return nil
}
