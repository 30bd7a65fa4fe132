//go:build !linux

package doctor

import "time"

// clockSync is implemented only on Linux.
func clockSync() (syncState, time.Duration) { return syncUnknown, 0 }
