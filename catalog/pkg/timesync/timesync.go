// Package timesync says whether a time service keeps this machine's clock right.
package timesync

// State says whether the kernel's clock is synchronized.
type State int

// The states of the clock.
const (
	Unknown State = iota // the system does not report it
	Off
	On
)
