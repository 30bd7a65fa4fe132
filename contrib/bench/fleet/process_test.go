//go:build linux

package main

import (
	"os"
	"testing"
	"time"
)

func TestField(t *testing.T) {
	const status = "Name:\tmuster\nVmRSS:\t   36172 kB\nvoluntary_ctxt_switches:\t12\n"
	for _, c := range []struct {
		name string
		want int
		ok   bool
	}{{"VmRSS", 36172, true}, {"voluntary_ctxt_switches", 12, true}, {"RssAnon", 0, false}, {"Name", 0, false}} {
		if got, err := field(status, c.name); got != c.want || (err == nil) != c.ok {
			t.Errorf("%s: %d, %v", c.name, got, err)
		}
	}
}

// TestReadUsage uses 20 ms of CPU time, as measured by the clock under test.
func TestReadUsage(t *testing.T) {
	before, err := readUsage(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	if before.anon == 0 || before.peak <= 0 {
		t.Errorf("RssAnon is %d KiB, its peak %d KiB", before.anon, before.peak)
	}
	for began := time.Now(); ; {
		now, err := readUsage(os.Getpid())
		if err != nil {
			t.Fatal(err)
		}
		if now.cpu-before.cpu >= 20*time.Millisecond {
			break
		}
		if time.Since(began) > time.Minute {
			t.Fatalf("%v of CPU time after a minute of work", now.cpu-before.cpu)
		}
	}
	if _, err := readUsage(1 << 30); err == nil {
		t.Error("a process that does not exist has a CPU time")
	}
}
