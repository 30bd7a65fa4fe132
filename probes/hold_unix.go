//go:build unix

package probes

import "syscall"

// defaultMaxHeld returns half of the open file limit, which leaves the rest for other uses.
func defaultMaxHeld() int {
	const maxHeld = 50_000
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 256 // half of the lowest common limit
	}
	return int(min(limit.Cur/2, maxHeld))
}
