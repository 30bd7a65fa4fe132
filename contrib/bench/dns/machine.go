//go:build linux

package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// describeMachine returns one line about the hardware, the programs and the load.
func describeMachine(o options) string {
	model, cpus := cpuModel()
	return fmt.Sprintf("machine: %d x %s, %s, %s; servers on CPU %s, load on CPU %s; %s, %s, %s, dnsperf %s; %d rounds of %s; load average %s",
		cpus, model, kernel(), runtime.Version(), o.core, ownCPUs(cpus),
		version(o.muster, "version"), version("knotd", "-V"), version("nsd", "-v"), version("dnsperf", "-H"),
		o.rounds, o.period, loadAverage())
}

// version returns a program's version line. Some programs print it among other text and exit with an error.
func version(program string, args ...string) string {
	out, _ := exec.Command(program, args...).CombinedOutput()
	for line := range bytes.Lines(out) {
		text := strings.TrimSpace(string(line))
		if strings.Contains(strings.ToLower(text), "version ") || strings.HasPrefix(text, "muster ") {
			return text
		}
	}
	return program + " of unknown version"
}

// cpuModel returns the model and the number of CPUs.
func cpuModel() (model string, n int) {
	data, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return runtime.GOARCH, runtime.NumCPU()
	}
	model = runtime.GOARCH
	for line := range strings.Lines(string(data)) {
		label, value, _ := strings.Cut(line, ":")
		switch strings.TrimSpace(label) {
		case "model name":
			model = strings.TrimSpace(value)
		case "processor":
			n++
		}
	}
	return model, n
}

func loadAverage() string {
	data, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	return strings.Join(strings.Fields(string(data))[:3], " ")
}

func kernel() string {
	var u unix.Utsname
	if err := unix.Uname(&u); err != nil {
		return runtime.GOOS
	}
	return unix.ByteSliceToString(u.Sysname[:]) + " " + unix.ByteSliceToString(u.Release[:])
}

// ownCPUs lists the CPUs that this program, and so the load, may run on.
func ownCPUs(n int) string {
	var set unix.CPUSet
	if err := unix.SchedGetaffinity(0, &set); err != nil {
		return "unknown"
	}
	var cpus []string
	for c := range n {
		if set.IsSet(c) {
			cpus = append(cpus, strconv.Itoa(c))
		}
	}
	return strings.Join(cpus, ",")
}

// tick is the unit of CPU times in /proc. Linux fixes it at 100 per second for user space.
const tick = time.Second / 100

// groupCPU returns the user and system CPU time of all threads of a process group's running processes.
func groupCPU(pgid int) (time.Duration, error) {
	paths, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		return 0, err
	}
	var sum time.Duration
	found := false
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			continue // the process has exited
		}
		group, used, err := parseStat(string(data))
		if err != nil {
			return 0, fmt.Errorf("%s: %w", path, err)
		}
		if group == pgid {
			sum += used
			found = true
		}
	}
	if !found {
		return 0, fmt.Errorf("process group %d has ended", pgid)
	}
	return sum, nil
}

// parseStat reads the process group and the CPU time from a line of /proc/PID/stat (proc(5)).
func parseStat(line string) (pgid int, used time.Duration, err error) {
	// The command name is in parentheses and may contain any character.
	fields := strings.Fields(line[strings.LastIndexByte(line, ')')+1:])
	const pgrp, utime, stime = 5 - 3, 14 - 3, 15 - 3 // proc(5) counts from 1, and the first two fields are cut off
	if len(fields) <= stime {
		return 0, 0, fmt.Errorf("%d fields are too few", len(fields))
	}
	var values [3]int
	for i, at := range []int{pgrp, utime, stime} {
		if values[i], err = strconv.Atoi(fields[at]); err != nil {
			return 0, 0, err
		}
	}
	return values[0], time.Duration(values[1]+values[2]) * tick, nil
}
