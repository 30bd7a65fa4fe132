//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

const (
	// withoutWatch names a client of this tree that has disable_listener_watch.
	withoutWatch = "without the watch"
	// startupTime is the age from which a client of muster collects garbage at its lasting pace.
	startupTime = 65 * time.Second
)

// cost is what the clients spend on one set of HTTP checks.
type cost struct {
	Checks   int           `json:"checks"`
	Interval time.Duration `json:"interval_ns"`
	Clients  []usage       `json:"clients"`
}

// usage is what one client does.
type usage struct {
	Name   string  `json:"name"`
	CPU    float64 `json:"cpu_percent"`       // of one core, for the whole process
	Probes float64 `json:"probes_per_second"` // that have arrived; it shows whether the client keeps the pace
}

// prober is a client whose CPU time is measured.
type prober struct {
	*program
	label string
	agent *fleet.Agent
}

// measureCosts gives a client of each program the same checks. The clients run side by side, so that other work on the
// machine disturbs them alike. They take turns where they would fill two cores.
func measureCosts(ctx context.Context, programs []*program, lasts time.Duration) ([]cost, error) {
	var probers []prober
	for _, p := range programs {
		probers = append(probers, prober{p, p.name, p.Clients()[0]})
		if p.name == thisTree {
			probers = append(probers, prober{p, withoutWatch, p.Last()})
		}
		if err := wait.Sleep(ctx, startupTime-time.Since(p.started)); err != nil {
			return nil, err
		}
	}

	var all []cost
	for _, c := range []struct {
		checks   int
		interval time.Duration
		lasts    time.Duration
		atOnce   int
	}{
		{0, 0, lasts / 2, len(probers)},
		{20, 10 * time.Second, lasts, len(probers)},
		{20, defaultInterval, lasts / 2, len(probers)},
		{1000, 10 * time.Second, lasts, len(probers)},
		{1000, defaultInterval, lasts / 4, 1},
	} {
		row := cost{Checks: c.checks, Interval: c.interval, Clients: make([]usage, len(probers))}
		for from := 0; from < len(probers); from += c.atOnce {
			to := from + c.atOnce
			if err := row.measure(ctx, probers[from:to], row.Clients[from:to], c.lasts); err != nil {
				return all, fmt.Errorf("%d checks every %v: %w", c.checks, c.interval, err)
			}
		}
		all = append(all, row)
	}
	return all, nil
}

// measure runs the checks at some clients, and fills in their usage.
func (c cost) measure(ctx context.Context, probers []prober, into []usage, lasts time.Duration) error {
	eachProber := func(step func(int, prober) error) error {
		var group errgroup.Group
		for i, p := range probers {
			group.Go(func() error { return step(i, p) })
		}
		return group.Wait()
	}

	// Each check has a listening socket of its own.
	probes := make([]atomic.Int64, len(probers))
	services := make([][]any, len(probers))
	for i, p := range probers {
		for n := range c.Checks {
			address := fmt.Sprintf("%s:%d", p.agent.IP, port+n)
			l, err := net.Listen("tcp", address)
			if err != nil {
				return err
			}
			defer l.Close()
			go http.Serve(l, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { probes[i].Add(1) }))

			service := map[string]any{"name": fmt.Sprintf("cost-%d", n), "port": port + n, "check": p.check(address, c.Interval)}
			services[i] = append(services[i], service)
		}
	}

	if err := eachProber(func(i int, p prober) error { return p.load(ctx, services[i]) }); err != nil {
		return err
	}
	if err := wait.Sleep(ctx, calmTime); err != nil {
		return err
	}

	err := eachProber(func(i int, p prober) (err error) {
		into[i], err = p.observe(ctx, &probes[i], lasts)
		return err
	})
	if err != nil {
		return err
	}

	return eachProber(func(_ int, p prober) error { return p.load(ctx, nil) })
}

// load replaces the client's services, and waits until the catalog has exactly those, all passing.
func (p prober) load(ctx context.Context, services []any) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()

	p.agent.Settings["services"] = append([]any{}, services...) // never null
	if err := p.agent.Configure(); err != nil {
		return err
	}
	if err := p.Call(ctx, p.agent, "PUT", "/v1/agent/reload", nil, nil); err != nil {
		return fmt.Errorf("%s: %w", p.label, err)
	}

	want := len(services) + 1 // the node has a check too
	for {
		var checks []struct{ Status string }
		if err := p.Call(ctx, p.Servers()[0], "GET", "/v1/health/node/"+p.agent.Node+"?stale", nil, &checks); err != nil {
			return fmt.Errorf("%s: %w", p.label, err)
		}

		passing := 0
		for _, c := range checks {
			if c.Status == "passing" {
				passing++
			}
		}
		if passing == want && len(checks) == want {
			return nil
		}

		if wait.Sleep(ctx, time.Second) != nil {
			return fmt.Errorf("%s: %d of %d checks pass, want %d", p.label, passing, len(checks), want)
		}
	}
}

func (p prober) observe(ctx context.Context, probes *atomic.Int64, lasts time.Duration) (usage, error) {
	began := time.Now()
	probes.Store(0)
	before, err := fleet.CPUTime(p.agent.PID())
	if err != nil {
		return usage{}, err
	}

	if err := wait.Sleep(ctx, lasts); err != nil {
		return usage{}, err
	}

	after, err := fleet.CPUTime(p.agent.PID())
	seconds := time.Since(began).Seconds()
	return usage{Name: p.label, CPU: 100 * (after - before).Seconds() / seconds, Probes: float64(probes.Load()) / seconds}, err
}

func printCosts(out io.Writer, all []cost) {
	fmt.Fprintf(out, "CPU time of a client in %% of a core (probes a second); at %v, muster has the default check\n\n", defaultInterval)
	w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)

	fmt.Fprint(w, "checks\tevery")
	for _, u := range all[0].Clients {
		fmt.Fprintf(w, "\t%s", u.Name)
		if u.Name == consul {
			fmt.Fprint(w, "\tmuster / Consul")
		}
	}

	for _, c := range all {
		fmt.Fprintf(w, "\n%d\t%v", c.Checks, c.Interval)
		for _, u := range c.Clients {
			fmt.Fprintf(w, "\t%.2f (%.0f)", u.CPU, u.Probes)
			if u.Name == consul {
				fmt.Fprintf(w, "\t%.2f", c.Clients[0].CPU/u.CPU)
			}
		}
	}

	fmt.Fprint(w, "\n\n")
	w.Flush()
}
