//go:build linux

package fleet

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// CPUTime returns the user and system time of all threads of a process. It reads the clock of clock_getcpuclockid(3),
// because /proc/PID/stat counts only hundredths of a second.
func CPUTime(pid int) (time.Duration, error) {
	const scheduled = 2
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|scheduled), &t); err != nil {
		return 0, fmt.Errorf("CPU time of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano()), nil
}

// Memory returns a process's RssAnon in bytes: its resident memory without the pages of files.
func Memory(pid int) (int, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0, err
	}
	var size, resident, files int
	_, err = fmt.Sscan(string(text), &size, &resident, &files)
	return (resident - files) * os.Getpagesize(), err
}
