//go:build !linux

package timesync

import "time"

// Kernel is implemented only on Linux.
func Kernel() (State, time.Duration) { return Unknown, 0 }
