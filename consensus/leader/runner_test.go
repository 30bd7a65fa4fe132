package leader

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRunner(t *testing.T) {
	const ms = time.Millisecond

	// A step is one pass, which asks for the next one after a minute.
	type step struct {
		fails    bool
		gap      time.Duration
		change   time.Duration // when something changes, counted from this pass; 0 means never
		from, to time.Duration // when the next pass must start
	}
	idle := step{from: time.Minute, to: time.Minute}
	failure := func(limit time.Duration) step { return step{fails: true, from: limit / 2, to: limit} }

	for _, tc := range []struct {
		name      string
		noBackoff bool
		steps     []step
		warnings  int
	}{
		{name: "without a change, a pass starts at its time", steps: []step{idle, idle}},
		{name: "a change starts a pass", steps: []step{{gap: 50 * ms, change: 70 * ms, from: 70 * ms, to: 70 * ms}}},
		{name: "a change in the gap waits for its end", steps: []step{{gap: 50 * ms, change: ms, from: 50 * ms, to: 50 * ms}}},
		{name: "the gap outlasts the time", steps: []step{{gap: time.Hour, from: time.Hour, to: time.Hour}}},
		{
			name:     "the backoff doubles up to a second, with one warning",
			steps:    []step{failure(100 * ms), failure(200 * ms), failure(400 * ms), failure(800 * ms), failure(time.Second)},
			warnings: 1,
		},
		{
			name:     "a success resets the backoff and the warning",
			steps:    []step{failure(100 * ms), failure(200 * ms), idle, failure(100 * ms)},
			warnings: 2,
		},
		{name: "a change cuts the backoff short", steps: []step{{fails: true, change: ms, from: ms, to: ms}}, warnings: 1},
		{
			name:      "without a backoff, a failure keeps the time",
			noBackoff: true,
			steps:     []step{{fails: true, from: time.Minute, to: time.Minute}},
			warnings:  1,
		},
		{name: "a write that fails at the end of the term is no warning"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, endTerm := context.WithCancel(t.Context())
				defer endTerm()

				var starts []time.Time
				pass := func(context.Context) outcome {
					starts = append(starts, time.Now())
					if len(starts) > len(tc.steps) {
						endTerm()
						return outcome{err: ctx.Err()}
					}

					s := tc.steps[len(starts)-1]
					changed := make(chan struct{})
					if s.change > 0 {
						time.AfterFunc(s.change, func() { close(changed) })
					}

					out := outcome{next: time.Now().Add(time.Minute), changes: []<-chan struct{}{nil, changed}, gap: s.gap}
					if s.fails {
						out.err = errors.New("no leader")
					}
					return out
				}

				var log bytes.Buffer
				r := runner{log: slog.New(slog.NewTextHandler(&log, nil)), failure: "cannot write", noBackoff: tc.noBackoff}
				r.run(ctx, pass)

				for i, s := range tc.steps {
					if took := starts[i+1].Sub(starts[i]); took < s.from || took > s.to {
						t.Errorf("pass %d is followed after %v, want %v to %v", i+1, took, s.from, s.to)
					}
				}
				if got := strings.Count(log.String(), "cannot write"); got != tc.warnings {
					t.Errorf("%d warnings, want %d:\n%s", got, tc.warnings, &log)
				}
			})
		})
	}
}
