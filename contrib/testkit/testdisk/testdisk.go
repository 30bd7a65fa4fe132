// Package testdisk finds a place for the files of tests that start many agents.
package testdisk

import (
	"os"

	"github.com/shirou/gopsutil/v4/disk"
)

// FastDir returns a directory in memory, where fsync takes no real time. If the host has none with enough room, it
// returns the usual directory for temporary files.
func FastDir() string {
	if usage, err := disk.Usage("/dev/shm"); err == nil && usage.Free > 1<<30 {
		return "/dev/shm"
	}
	return os.TempDir()
}
