//go:build unix

// Package testscale lets benchmarks show how work grows with the size of a cluster. It counts CPU time, which other
// work on the machine changes little.
package testscale

import (
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"
)

// Sizes runs a benchmark for each number of hosts.
func Sizes(b *testing.B, run func(b *testing.B, hosts int)) {
	for _, hosts := range []int{500, 5000, 50_000} {
		b.Run(fmt.Sprint(hosts), func(b *testing.B) { run(b, hosts) })
	}
}

// Measure is a benchmark's loop. It reports the CPU time of the whole process during work, divided by hosts. That figure
// is the same at each size if the work grows as the hosts do. prepare runs before each round and does not count. It may
// be nil.
func Measure(b *testing.B, hosts int, prepare, work func()) {
	measure(b, hosts, "host", prepare, work)
}

// MeasureEach is like [Measure] for work that consists of count equal things, such as calls.
func MeasureEach(b *testing.B, count int, thing string, work func()) {
	measure(b, count, thing, nil, work)
}

func measure(b *testing.B, count int, thing string, prepare, work func()) {
	var used time.Duration
	runtime.GC()
	for b.Loop() {
		if prepare != nil {
			prepare()
			runtime.GC()
		}
		before := cpuTime(b)
		work()
		used += cpuTime(b) - before
	}
	b.ReportMetric(0, "ns/op") // hides the elapsed time
	b.ReportMetric(1e6*used.Seconds()/float64(b.N*count), "cpu-µs/"+thing)
}

// OneByOne calls event for each host, for 5,000 hosts a second.
func OneByOne(hosts int, event func(host int)) {
	began := time.Now()
	for i := range hosts {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / 5000)))
		event(i)
	}
}

func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
