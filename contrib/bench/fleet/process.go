//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"muster/contrib/cluster/fleet"
)

// usage is the resource usage of a process.
type usage struct {
	cpu     time.Duration // user and system, of all threads
	wakeups int           // voluntary context switches
	anon    int           // RssAnon in KiB: resident memory without file pages, which the kernel can drop
	peak    int           // highest RssAnon in KiB since the start or forgetPeak; an estimate
}

// readUsage reads the kernel's counters for one process, which exclude the machine's other work.
func readUsage(pid int) (usage, error) {
	cpu, err := fleet.CPUTime(pid)
	u := usage{cpu: cpu}
	if err != nil {
		return u, err
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return u, err
	}
	if u.anon, err = field(string(status), "RssAnon"); err != nil {
		return u, err
	}
	if u.peak, err = field(string(status), "VmHWM"); err != nil {
		return u, err
	}
	file, err := field(string(status), "RssFile")
	if err != nil {
		return u, err
	}
	u.peak -= file // the kernel records only the peak of all resident memory
	tasks, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	if err != nil {
		return u, err
	}
	for _, path := range tasks {
		data, err := os.ReadFile(path)
		if err != nil {
			continue // the thread has ended
		}
		n, err := field(string(data), "voluntary_ctxt_switches")
		if err != nil {
			return u, fmt.Errorf("%s: %w", path, err)
		}
		u.wakeups += n
	}
	return u, nil
}

// forgetPeak resets the process's peak memory. See clear_refs in proc(5).
func forgetPeak(pid int) error {
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)
}

// field returns the first number after a label, in a file like /proc/PID/status.
func field(status, name string) (int, error) {
	for line := range strings.Lines(status) {
		label, value, _ := strings.Cut(line, ":")
		if strings.TrimSpace(label) != name {
			continue
		}
		value, _, _ = strings.Cut(strings.TrimSpace(value), " ")
		return strconv.Atoi(value)
	}
	return 0, fmt.Errorf("no %s in the status of the process", name)
}
