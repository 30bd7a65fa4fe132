//go:build linux

// Command jobs measures the CPU time of jobs at two sizes, with muster and with Consul. jobs.sh starts it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"
)

const (
	growth    = 10 // how much larger the large size is
	maxGrowth = 20 // how much more it may cost
)

type options struct {
	dir, net       string
	muster, consul string
	jobs           string
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	var o options
	flag.StringVar(&o.dir, "dir", os.TempDir(), "where data and logs go")
	flag.StringVar(&o.net, "net", "127.8.9", "the first three octets of all addresses")
	flag.StringVar(&o.muster, "muster", "muster", "the binary of muster")
	flag.StringVar(&o.consul, "consul", "", "the binary of Consul; default: none")
	flag.StringVar(&o.jobs, "jobs", "", "a regular expression for the names of jobs")
	flag.Parse()

	if err := o.run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "jobs:", err)
		os.Exit(1)
	}
}

// run prints a table with two rows for each job.
func (o options) run(ctx context.Context) error {
	selected, err := regexp.Compile(o.jobs)
	if err != nil {
		return err
	}

	fmt.Println("| job | size | muster | Consul | ratio |\n|---|---|---|---|---|")
	var tooSteep []error
	for _, j := range jobs() {
		if !selected.MatchString(j.name) {
			continue
		}

		usual, err := o.printRow(ctx, j, j.size)
		if err != nil {
			return err
		}
		large, err := o.printRow(ctx, j, growth*j.size)
		if err != nil {
			return err
		}

		if large > maxGrowth*usual {
			tooSteep = append(tooSteep, fmt.Errorf("%s: %d times the size costs %d times as much", j.name, growth, large/usual))
		}
	}
	return errors.Join(tooSteep...)
}

// printRow measures a job at one size with both programs, and returns muster's CPU time.
func (o options) printRow(ctx context.Context, j job, size int) (time.Duration, error) {
	ours, err := o.measure(ctx, o.muster, j, size)
	if err != nil {
		return 0, fmt.Errorf("%s with muster: %w", j.name, err)
	}

	consul, ratio := "", ""
	if o.consul != "" && !j.onlyMuster {
		theirs, err := o.measure(ctx, o.consul, j, size)
		if err != nil {
			return 0, fmt.Errorf("%s with Consul: %w", j.name, err)
		}
		consul = milliseconds(theirs)
		ratio = fmt.Sprintf("%.2f", ours.Seconds()/theirs.Seconds())
	}

	fmt.Printf("| %s | %d %s | %s | %s | %s |\n", j.name, size, j.unit, milliseconds(ours), consul, ratio)
	return ours, nil
}

func milliseconds(d time.Duration) string { return fmt.Sprintf("%.1f ms", d.Seconds()*1000) }

// measure returns the mean CPU time of one step of a job, in a cluster of its own.
func (o options) measure(ctx context.Context, program string, j job, size int) (_ time.Duration, err error) {
	s, err := newSite(program, o.dir, o.net)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.close()) }()

	step, err := j.prepare(ctx, s, size)
	if err != nil {
		return 0, err
	}
	if err := s.settle(ctx); err != nil {
		return 0, err
	}

	before, err := s.cpuTime()
	if err != nil {
		return 0, err
	}
	for n := range j.steps {
		if err := step(n); err != nil {
			return 0, err
		}
	}
	after, err := s.cpuTime()

	return (after - before) / time.Duration(j.steps), err
}
