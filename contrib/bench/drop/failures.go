//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/catalog/pkg/wait"
	"muster/contrib/percentile"
)

// What happens to an instance.
const (
	killed    = "killed"
	errors503 = "answers 503"
	hangs     = "hangs"
	recovers  = "healthy again"
)

// trialsApart is the time between the starts of two trials, which keeps their load low.
const trialsApart = 2 * time.Second

// outcome is the result of one event in one trial.
type outcome struct {
	took time.Duration // until another agent's DNS has changed
	lost int           // requests of the caller
}

// failures holds the results of one program at one interval.
type failures struct {
	Name   string             `json:"name"`
	Events map[string]summary `json:"events"`

	trials []map[string]outcome
}

// summary is the result of one event in all trials.
type summary struct {
	Median float64 `json:"median_seconds"`
	Max    float64 `json:"max_seconds"`
	Lost   float64 `json:"mean_lost_requests"`
}

// measureFailures runs all trials of all programs side by side, because they mostly wait.
func measureFailures(ctx context.Context, programs []*program, o options) ([]*failures, error) {
	rng := rand.New(rand.NewPCG(o.seed, 0))
	group, ctx := errgroup.WithContext(ctx)

	var all []*failures
	for _, p := range programs {
		for _, interval := range []time.Duration{defaultInterval, 10 * time.Second} {
			f := &failures{Name: fmt.Sprintf("%s, %v", p.name, interval), trials: make([]map[string]outcome, o.trials)}
			if interval == defaultInterval && p.name != consul {
				f.Name = p.name + ", default"
			}
			all = append(all, f)

			for i := range o.trials {
				// The trials divide the time between two probes evenly, so that few of them give a fair median.
				share := (float64(i) + rng.Float64()) / float64(o.trials)
				t := &trial{
					program:  p,
					interval: interval,
					offset:   time.Duration(share * float64(interval)),
					port:     port + len(all)*o.trials + i,
				}

				group.Go(func() (err error) {
					if err := wait.Sleep(ctx, time.Duration(i)*trialsApart); err != nil {
						return err
					}
					f.trials[i], err = t.run(ctx)
					if err != nil {
						return fmt.Errorf("%s: %s: %w", f.Name, t.service(), err)
					}
					return nil
				})
			}
		}
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}

	for _, f := range all {
		f.summarize()
	}
	return all, nil
}

func (f *failures) summarize() {
	f.Events = map[string]summary{}
	for event := range f.trials[0] {
		var times []time.Duration
		lost := 0
		for _, outcomes := range f.trials {
			times = append(times, outcomes[event].took)
			lost += outcomes[event].lost
		}

		slices.Sort(times)
		f.Events[event] = summary{
			Median: percentile.Of(times, 50).Seconds(),
			Max:    slices.Max(times).Seconds(),
			Lost:   float64(lost) / float64(len(times)),
		}
	}
}

func printFailures(out io.Writer, all []*failures) {
	table := func(events []string, cell func(summary) string) {
		w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
		for _, f := range all {
			fmt.Fprintf(w, "\t%s", f.Name)
		}
		for _, event := range events {
			fmt.Fprintf(w, "\n%s", event)
			for _, f := range all {
				fmt.Fprintf(w, "\t%s", cell(f.Events[event]))
			}
		}
		fmt.Fprint(w, "\n\n")
		w.Flush()
	}

	fmt.Fprint(out, "one of three instances: seconds until another agent's DNS changes, median / maximum\n\n")
	table([]string{killed, errors503, hangs, recovers}, func(s summary) string {
		return fmt.Sprintf("%.2f / %.2f", s.Median, s.Max)
	})

	fmt.Fprintf(out, "requests that a caller loses in one failure, at %d a second, mean\n\n", callsPerSecond)
	table([]string{killed, errors503, hangs}, func(s summary) string { return fmt.Sprintf("%.1f", s.Lost) })
}
