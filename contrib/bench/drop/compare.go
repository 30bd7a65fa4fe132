//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/contrib/cluster/fleet"
)

// The programs that a run compares.
const (
	thisTree    = "muster"
	lastRelease = "last release"
	consul      = "Consul"
)

// defaultInterval is the pace of a check that names no interval. Consul has no such checks.
const defaultInterval = time.Second

// program is a running cluster of one program. Its first client probes, and its last client is asked.
type program struct {
	*fleet.Cluster
	name    string
	net     string
	started time.Time
}

// check returns an HTTP check as a user of the program writes it.
func (p *program) check(address string, interval time.Duration) map[string]any {
	if p.name != consul && interval == defaultInterval {
		return map[string]any{"http": "/health"}
	}
	return map[string]any{"http": "http://" + address + "/health", "interval": interval.String()}
}

// compare runs the parts "failures", "cost" and "incidents". The clusters of all programs run at the same time.
func compare(ctx context.Context, o options, r *report) (err error) {
	var programs []*program
	defer func() {
		load, loadErr := loadAverage() // it can explain a failed run
		r.Machine = load
		err = errors.Join(err, loadErr)

		for _, p := range programs {
			err = errors.Join(err, p.KillAll())
		}
	}()

	for i, each := range []struct{ name, path string }{{thisTree, o.muster}, {lastRelease, o.release}, {consul, o.consul}} {
		if each.path == "" {
			continue
		}

		out, err := exec.CommandContext(ctx, each.path, "version").Output()
		if err != nil {
			return fmt.Errorf("%s version: %w", each.path, err)
		}
		version, _, _ := strings.Cut(string(out), "\n")
		r.Versions = append(r.Versions, each.name+": "+version)

		p := &program{name: each.name, net: fmt.Sprintf("%s.%d", o.net, i+1), started: time.Now()}
		p.Cluster = newCluster(each.path, filepath.Join(o.dir, p.name), p.net)
		if p.name == thisTree {
			p.Last().Settings["disable_listener_watch"] = true // to show what the watch costs
		}

		programs = append(programs, p)
		if err := p.Start(ctx); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}

	if slices.Contains(o.parts, "failures") {
		r.Failures, err = measureFailures(ctx, programs, o)
		if err != nil {
			return fmt.Errorf("failures: %w", err)
		}
	}
	if slices.Contains(o.parts, "cost") {
		r.Costs, err = measureCosts(ctx, programs, o.costFor)
		if err != nil {
			return fmt.Errorf("cost: %w", err)
		}
	}
	if slices.Contains(o.parts, "incidents") {
		r.Incidents, err = measureIncidents(ctx, programs, o)
		if err != nil {
			return fmt.Errorf("incidents: %w", err)
		}
	}
	return nil
}

func newCluster(path, dir, net string) *fleet.Cluster {
	c := fleet.New(fleet.Options{Muster: path, Dir: dir, Net: net, Servers: servers, Clients: clients})
	for _, a := range c.Agents {
		a.Settings["disable_update_check"] = true // Consul would ask its maker
		a.Settings["retry_interval"] = "2s"       // Consul's default delays the start
	}
	return c
}
