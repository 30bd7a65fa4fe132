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

// failures holds the results of one program at one interval.
type failures struct {
	Name   string             `json:"name"`
	Events map[string]summary `json:"events"`

	trials []map[string]time.Duration // by event: the time until another agent's DNS has changed
}

// summary is the result of one event in all trials.
type summary struct {
	Median float64 `json:"median_seconds"`
	Max    float64 `json:"max_seconds"`
}

// measureFailures runs all trials of all programs side by side, because they mostly wait.
func measureFailures(ctx context.Context, programs []*program, o options) ([]*failures, error) {
	rng := rand.New(rand.NewPCG(o.seed, 0))
	group, ctx := errgroup.WithContext(ctx)

	var all []*failures
	for _, p := range programs {
		for _, interval := range []time.Duration{defaultInterval, 10 * time.Second} {
			f := &failures{Name: fmt.Sprintf("%s, %v", p.name, interval), trials: make([]map[string]time.Duration, o.trials)}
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
		for _, outcomes := range f.trials {
			times = append(times, outcomes[event])
		}

		slices.Sort(times)
		f.Events[event] = summary{
			Median: percentile.Of(times, 50).Seconds(),
			Max:    slices.Max(times).Seconds(),
		}
	}
}

func printFailures(out io.Writer, all []*failures) {
	fmt.Fprint(out, "one of three instances: seconds until another agent's DNS changes, median / maximum\n\n")
	w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)

	for _, f := range all {
		fmt.Fprintf(w, "\t%s", f.Name)
	}

	for _, event := range []string{killed, errors503, hangs, recovers} {
		fmt.Fprintf(w, "\n%s", event)
		for _, f := range all {
			fmt.Fprintf(w, "\t%.2f / %.2f", f.Events[event].Median, f.Events[event].Max)
		}
	}

	fmt.Fprint(w, "\n\n")
	w.Flush()
}
