//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"time"

	"muster/contrib/bench/names"
	"muster/contrib/percentile"
)

// measurement is the result of one trial.
type measurement struct {
	Workload string  `json:"workload"`
	Variant  string  `json:"variant,omitempty"`
	Server   string  `json:"server"`
	Round    int     `json:"round"`
	Queries  int     `json:"queries"`
	Lost     int     `json:"lost"`
	QPS      float64 `json:"qps"`
	CPU      float64 `json:"cpu_us"` // of the server per query, or per change if there are no queries
	Busy     float64 `json:"busy"`   // share of the server's core
	Bytes    int     `json:"bytes"`  // of the average response
	Changes  float64 `json:"changes_per_second,omitempty"`
	P50      float64 `json:"p50_us,omitempty"`
	P99      float64 `json:"p99_us,omitempty"`
	Samples  int     `json:"latency_samples,omitempty"`
	Where    string  `json:"cpu_goes_to,omitempty"`
}

// measureSet starts the servers with one catalog and runs its workloads.
func measureSet(ctx context.Context, o options, set names.Set) (all []measurement, err error) {
	fmt.Fprintf(os.Stderr, "starting servers with %d instances of %d services\n", set.Len(), set.Services)
	servers, err := startAll(ctx, o, set)
	defer func() {
		for _, s := range servers {
			s.stop()
		}
	}()
	if err != nil {
		return nil, err
	}
	for _, w := range o.workloads {
		if w.set != set {
			continue
		}
		found, err := measureWorkload(ctx, o, w, servers)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// warmUp is the time under load before a workload is measured. It lets a cache see every name.
const warmUp = 2 * time.Second

// measureWorkload runs the rounds of one workload. Each round measures all servers, so that a disturbance rarely
// affects only one.
func measureWorkload(ctx context.Context, o options, w *workload, servers []*server) ([]measurement, error) {
	lines := w.queries(w.set)
	file, err := write(o.dir, w.name+".questions", lines)
	if err != nil {
		return nil, err
	}
	for _, s := range servers {
		if !w.has(variant{}, s.name) {
			continue
		}
		if err := w.verify(s, lines); err != nil {
			return nil, err
		}
		if _, err := runDnsperf(ctx, s, file, warmUp, w.mode, w.flags...); err != nil {
			return nil, err
		}
	}
	var all []measurement
	for round := range o.rounds {
		full := map[string]float64{} // queries per second of each server under full load
		for _, v := range w.variants {
			for _, s := range servers {
				if !w.has(v, s.name) {
					continue
				}
				t := trial{o: o, w: w, v: v, s: s, file: file, lines: lines, flags: slices.Concat(w.flags, v.flags)}
				if v.half {
					t.flags = append(t.flags, "-Q", strconv.Itoa(int(full[s.name]/2)))
				}
				m, err := t.measure(ctx)
				if err != nil {
					return nil, fmt.Errorf("%s: %w", w.name, err)
				}
				m.Round = round + 1
				if w.profiled && s.name == "muster" && m.Round == o.rounds {
					if m.Where, err = profile(ctx, o, w, s, file); err != nil {
						return nil, err
					}
				}
				if v.label == "" {
					full[s.name] = m.QPS
				}
				fmt.Fprintf(os.Stderr, "%s round %d: %s %s: %.2f us, %.0f queries/s\n", w.name, m.Round, s.name, v.label, m.CPU, m.QPS)
				if err := o.record(m); err != nil {
					return nil, err
				}
				all = append(all, m)
			}
		}
	}
	return all, nil
}

// trial is the measurement of one server in one round.
type trial struct {
	o     options
	w     *workload
	v     variant
	s     *server
	file  string   // path of the queries
	lines []string // the lines of that file
	flags []string // of dnsperf
}

// measure runs the variant for a period and computes the server's CPU time.
func (t *trial) measure(ctx context.Context) (measurement, error) {
	if err := t.w.renew(t.file); err != nil {
		return measurement{}, err
	}
	if t.w.cookie {
		cookie, err := fetchCookie(t.s.addr())
		if err != nil {
			return measurement{}, fmt.Errorf("cookie of %s: %w", t.s.name, err)
		}
		t.flags = append(t.flags, "-E", "10:"+cookie)
	}
	before, err := groupCPU(t.s.PID())
	if err != nil {
		return measurement{}, fmt.Errorf("%s: %w", t.s.name, err)
	}
	began := time.Now()
	m := measurement{Workload: t.w.name, Variant: t.v.label, Server: t.s.name}
	if err := t.load(ctx, &m); err != nil {
		return m, err
	}
	took := time.Since(began)
	after, err := groupCPU(t.s.PID())
	if err != nil {
		return m, fmt.Errorf("%s: %w", t.s.name, err)
	}
	used := after - before
	m.Busy = used.Seconds() / took.Seconds()
	units := float64(m.Queries)
	if t.v.idle {
		units = m.Changes * took.Seconds()
	}
	m.CPU = float64(used.Microseconds()) / units
	return m, nil
}

// load runs the parts of the variant concurrently and records their results.
func (t *trial) load(ctx context.Context, m *measurement) error {
	var all sync.WaitGroup
	var errs [3]error
	if t.v.churn {
		all.Go(func() { m.Changes, errs[0] = t.churn(ctx) })
	}
	if t.v.half {
		all.Go(func() { errs[1] = t.sample(ctx, m) })
	}
	if !t.v.idle {
		all.Go(func() { errs[2] = t.runQueries(ctx, m) })
	}
	all.Wait()
	return errors.Join(errs[:]...)
}

// churn changes the catalog during the trial and returns the changes per second.
func (t *trial) churn(ctx context.Context) (float64, error) {
	args := append([]string{"churn", "-for", t.o.period.String(), "-rate", strconv.Itoa(t.o.rate)}, setFlags(t.s, t.w.set)...)
	out, err := exec.CommandContext(ctx, t.o.load, args...).Output()
	if err != nil {
		return 0, fmt.Errorf("churn: %w", err)
	}
	var done struct {
		PerSecond float64 `json:"per_second"`
	}
	if err := json.Unmarshal(out, &done); err != nil {
		return 0, fmt.Errorf("churn: %w", err)
	}
	return done.PerSecond, nil
}

func (t *trial) sample(ctx context.Context, m *measurement) error {
	all, err := sample(ctx, t.s.addr(), t.lines, t.o.period)
	if err != nil {
		return fmt.Errorf("latency of %s: %w", t.s.name, err)
	}
	if len(all) < sampleRate/2 {
		return fmt.Errorf("latency of %s: only %d of the samples were answered", t.s.name, len(all))
	}
	m.Samples = len(all)
	m.P50 = float64(percentile.Of(all, 50).Nanoseconds()) / 1e3
	m.P99 = float64(percentile.Of(all, 99).Nanoseconds()) / 1e3
	return nil
}

// runQueries runs dnsperf. Any unexpected response code invalidates the measurement.
func (t *trial) runQueries(ctx context.Context, m *measurement) error {
	found, err := runDnsperf(ctx, t.s, t.file, t.o.period, t.w.mode, t.flags...)
	if err != nil {
		return err
	}
	expected := "NOERROR"
	if t.w.records == 0 && t.s.name != "echo" {
		expected = "NXDOMAIN"
	}
	if n := found.rcodes[expected]; n != found.completed {
		return fmt.Errorf("%s: %d of %d answers are not %s: %v", t.s.name, found.completed-n, found.completed, expected, found.rcodes)
	}
	m.Queries, m.Lost, m.QPS, m.Bytes = found.completed, found.lost, found.qps, found.bytes
	return nil
}
