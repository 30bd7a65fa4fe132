//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"time"
)

// agentMetrics holds the agents' failure latency metrics, summed over all agents.
type agentMetrics struct {
	applied, answered histogram
	machine           float64 // load average
}

// histogram is the sum, in seconds, and the count of a histogram.
type histogram struct{ sum, count float64 }

// since returns the mean since an earlier reading, in milliseconds; 0 if nothing was observed.
func (t histogram) since(before histogram) float64 {
	if n := t.count - before.count; n > 0 {
		return milliseconds(time.Duration((t.sum - before.sum) / n * float64(time.Second)))
	}
	return 0
}

func (b *bench) readMetrics(ctx context.Context) (o agentMetrics, err error) {
	for _, a := range b.Agents {
		for name, into := range map[string]*float64{
			"muster_failure_seen_to_applied_seconds_sum": &o.applied.sum, "muster_failure_seen_to_applied_seconds_count": &o.applied.count,
			"muster_failure_seen_to_answer_seconds_sum": &o.answered.sum, "muster_failure_seen_to_answer_seconds_count": &o.answered.count,
		} {
			v, err := metric(ctx, a, name)
			if err != nil {
				return o, fmt.Errorf("%s: %w", a.Name, err)
			}
			*into += v
		}
	}
	o.machine, err = loadAverage()
	return o, err
}

// loadAverage returns the machine's load in the last minute.
func loadAverage() (load float64, err error) {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return 0, err
	}
	_, err = fmt.Sscan(string(text), &load)
	return load, err
}

// setMetrics records the change of the agents' metrics between two readings.
func (w *row) setMetrics(before, after agentMetrics) {
	w.Applied, w.Answer = after.applied.since(before.applied), after.answered.since(before.answered)
	w.Machine = after.machine
}
