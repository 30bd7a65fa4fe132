//go:build linux

package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// describeMachine returns one line about the hardware, the programs and the load.
func describeMachine(o options) string {
	model, cpus := cpuModel()
	return fmt.Sprintf("machine: %d x %s, %s, %s; servers on CPU %s, load on CPU %s; %s, %s, %s, Unbound %s, dnsperf %s; %d rounds of %s; load average %s",
		cpus, model, kernel(), runtime.Version(), o.core, ownCPUs(cpus),
		version(o.muster, "version"), version("knotd", "-V"), version("nsd", "-v"), version("unbound", "-V"), version("dnsperf", "-H"),
		o.rounds, o.period, loadAverage())
}

// version returns a program's version line. Some programs print it among other text and exit with an error.
func version(program string, args ...string) string {
	out, _ := exec.Command(program, args...).CombinedOutput()
	for line := range bytes.Lines(out) {
		text := strings.TrimSpace(string(line))
		first, _, _ := strings.Cut(text, " ")
		if strings.Contains(strings.ToLower(text), "version ") || first == "muster" || first == "Consul" {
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

// groupCPU returns the user and system CPU time of all threads of a process group's running processes. It reads their
// CPU clocks, because the 10 ms ticks in /proc are too coarse for low query rates.
func groupCPU(pgid int) (time.Duration, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return 0, err
	}
	var sum time.Duration
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		const schedClock = 2 // the clock ID is built as clock_getcpuclockid(3) does
		var used unix.Timespec
		if group, err := unix.Getpgid(pid); err == nil && group == pgid && unix.ClockGettime(int32(^pid<<3|schedClock), &used) == nil {
			sum += time.Duration(used.Nano())
		}
	}
	if sum == 0 {
		return 0, fmt.Errorf("process group %d has ended", pgid)
	}
	return sum, nil
}
