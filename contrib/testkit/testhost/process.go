//go:build unix

package testhost

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
)

// IsRunning reports whether a process exists and has not exited.
//
// On Linux a zombie counts as exited, because the first process of a container may never reap it. Other systems have no
// /proc that tells, but their init reaps orphans.
func IsRunning(pid int) bool {
	if runtime.GOOS == "linux" {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		return err == nil && !strings.Contains(string(stat), ") Z ")
	}

	return !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH)
}

// CountPidfds returns how many pidfds this process holds for another one. Only Linux has them.
func CountPidfds(pid int) int {
	infos, _ := filepath.Glob("/proc/self/fdinfo/*") // the pattern is valid

	count := 0
	for _, name := range infos {
		text, err := os.ReadFile(name)
		if err == nil && strings.Contains(string(text), fmt.Sprintf("\nPid:\t%d\n", pid)) {
			count++
		}
	}

	return count
}
