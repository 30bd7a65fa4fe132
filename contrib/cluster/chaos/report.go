//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"muster/contrib/percentile"
)

// report is the result of a run. Durations are in seconds.
type report struct {
	Seed     uint64  `json:"seed"`
	FormedIn float64 `json:"formed_in"`

	Kills    int `json:"leader_kills"`
	Restarts int `json:"restarts"`
	Returns  int `json:"returns"` // restarts of the stable client
	Deaths   int `json:"client_deaths"`
	Outages  int `json:"server_outages"`

	Operations int `json:"operations"` // changes by an operator

	Queries   int64    `json:"questions"`
	Failed    int      `json:"failed_questions"`
	Failures  []string `json:"failures,omitempty"` // the first maxFailures
	Slowest   float64  `json:"slowest_answer"`
	Dropped   int      `json:"dropped_instances"` // failed queries for stable services
	LostLocks int      `json:"lost_locks"`

	Writes       int `json:"writes"`
	FailedWrites int `json:"failed_writes"` // not acknowledged, so not lost
	Lost         int `json:"lost_writes"`

	GapP50       float64 `json:"write_gap_p50"`
	GapP99       float64 `json:"write_gap_p99"`
	DetectionP50 float64 `json:"detection_p50"`
	DetectionP99 float64 `json:"detection_p99"`

	Verdict string `json:"verdict"` // "ok", or the error

	gaps, detections []time.Duration
	steps            []string // the operations, and how long each took
}

// maxFailures limits the failures that the report lists.
const maxFailures = 10

// collect adds the results of the monitors.
func (r *report) collect(q *querier, w *writer) {
	r.Queries, r.Failed = q.sent.Load(), len(q.failed)
	r.Dropped, r.Slowest = len(q.dropped), seconds(time.Duration(q.slowest.Load()))
	all := slices.Concat(q.failed, q.dropped)
	r.Failures = all[:min(len(all), maxFailures)]
	r.Writes, r.FailedWrites = len(w.acked), w.failed
	r.Kills, r.GapP50, r.GapP99 = summarize(r.gaps)
	r.Deaths, r.DetectionP50, r.DetectionP99 = summarize(r.detections)
}

// summarize returns the count, p50 and p99 of durations, in seconds.
func summarize(all []time.Duration) (n int, p50, p99 float64) {
	sorted := slices.Sorted(slices.Values(all))
	return len(all), seconds(percentile.Of(sorted, 50)), seconds(percentile.Of(sorted, 99))
}

// seconds rounds to milliseconds, so that JSON shows at most three decimals.
func seconds(d time.Duration) float64 {
	return float64(d.Round(time.Millisecond).Milliseconds()) / 1000
}

// print writes a table and one line of JSON.
func (r *report) print(w io.Writer) {
	row := func(what, format string, args ...any) {
		fmt.Fprintf(w, "%-26s"+format+"\n", append([]any{what}, args...)...)
	}
	row("cluster formed in", "%.3f s", r.FormedIn)
	row("leaders killed", "%d; no write for %.3f s (p50), %.3f s (p99, wanted <= 2)", r.Kills, r.GapP50, r.GapP99)
	row("agents restarted", "%d", r.Restarts)
	row("stable client", "restarted %d times; its instances dropped: %d, locks lost: %d (wanted 0)", r.Returns, r.Dropped, r.LostLocks)
	row("clients killed", "%d; out of all answers after %.3f s (p50), %.3f s (p99, wanted <= 2)", r.Deaths, r.DetectionP50, r.DetectionP99)
	row("all servers killed", "%d", r.Outages)
	row("operations", "%d", r.Operations)
	for _, s := range r.steps {
		row("", "%s", s)
	}
	row("queries", "%d; failed on agents that were up: %d (wanted 0); slowest answer %.3f s", r.Queries, r.Failed, r.Slowest)
	row("writes acknowledged", "%d; lost: %d (wanted 0); not acknowledged: %d", r.Writes, r.Lost, r.FailedWrites)
	row("verdict", "%s", r.Verdict)
	line, err := json.Marshal(r)
	if err != nil {
		line = []byte(err.Error())
	}
	fmt.Fprintf(w, "%s\n", line)
}

// validate returns an error if a guarantee was broken or a requested fault did not happen.
func (r *report) validate(o options) error {
	switch {
	case r.Failed > 0:
		return fmt.Errorf("%d queries failed, first: %s", r.Failed, r.Failures[0])
	case r.Dropped > 0:
		return fmt.Errorf("a healthy instance was missing from %d answers, first: %s", r.Dropped, r.Failures[0])
	case r.LostLocks > 0:
		return fmt.Errorf("%d locks were lost", r.LostLocks)
	case r.Lost > 0:
		return fmt.Errorf("%d acknowledged writes are lost", r.Lost)
	case r.Queries == 0 || r.Writes == 0:
		return fmt.Errorf("nothing was tried: %d queries, %d writes", r.Queries, r.Writes)
	}
	for _, f := range []struct {
		what      string
		did, want int
	}{
		{"kills of a leader", r.Kills, o.kills},
		{"restarts", r.Restarts, o.restarts * (servers + clients - 1)},
		{"restarts of the stable client", r.Returns, o.restarts * len(stayingSignals)},
		{"deaths of a client", r.Deaths, o.deaths},
		{"outages", r.Outages, o.outages},
		{"operations", r.Operations, o.operations * len(operations)},
	} {
		if f.did != f.want {
			return fmt.Errorf("%d %s happened, want %d", f.did, f.what, f.want)
		}
	}
	if bound := o.within.Seconds(); bound > 0 {
		switch {
		case r.GapP99 > bound:
			return fmt.Errorf("nothing could be written for %.3f s, bound %v", r.GapP99, o.within)
		case r.DetectionP99 > bound:
			return fmt.Errorf("a dead client stayed in DNS for %.3f s, bound %v", r.DetectionP99, o.within)
		}
	}
	return nil
}

func (r *report) setVerdict(err error) {
	r.Verdict = "ok"
	if err != nil {
		r.Verdict = err.Error()
	}
}
