//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

// subject is a binary under test and its cluster.
type subject struct {
	label, program string
	enrolled       bool
	settings       map[string]any
	cluster        *fleet.Cluster
	results        results
}

// results holds the mean cost of each kind of agent.
type results struct {
	Client    cost      `json:"client"`
	Server    cost      `json:"server"` // not the leader
	Leader    cost      `json:"leader"`
	Among     cost      `json:"client_among_members"`
	Written   cost      `json:"client_while_others_write"`
	Following following `json:"followers"`
}

// cost is what one agent uses.
type cost struct {
	CPU     float64 `json:"cpu_percent"` // of a core
	Wakeups float64 `json:"wakeups_per_second"`
	Anon    float64 `json:"anonymous_mib"`
}

// measure fills in the results. All binaries are measured at the same time.
func measure(ctx context.Context, o options, all []*subject) (failed error) {
	quiet := make([]map[*fleet.Agent]cost, len(all))
	if err := sampleUsage(ctx, o.quiet, all, quiet); err != nil {
		return err
	}
	for i, s := range all {
		leader, err := s.cluster.Leader(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", s.label, err)
		}
		f := &s.results
		f.Leader = quiet[i][leader]
		f.Client = mean(quiet[i], s.cluster.Clients(), nil)
		f.Server = mean(quiet[i], s.cluster.Servers(), leader)
	}
	if o.members > 0 {
		crowd, err := measureAmong(ctx, o, all)
		defer func() { failed = errors.Join(failed, crowd.close()) }()
		if err != nil {
			return err
		}
	}
	if o.writes == 0 {
		return nil
	}
	busy, errs := make([]map[*fleet.Agent]cost, len(all)), make([]error, len(all)+1)
	writing, stop := context.WithCancel(ctx)
	var writers sync.WaitGroup
	for i, s := range all {
		writers.Go(func() { errs[i] = write(writing, s.cluster, o.writes) })
	}
	errs[len(all)] = sampleUsage(ctx, o.quiet/2, all, busy)
	stop()
	writers.Wait()
	for i, s := range all {
		s.results.Written = mean(busy[i], s.cluster.Clients(), nil)
	}
	return errors.Join(errs...)
}

// sampleUsage measures each agent's cost over the duration d.
func sampleUsage(ctx context.Context, d time.Duration, all []*subject, into []map[*fleet.Agent]cost) error {
	before := map[*fleet.Agent]usage{}
	began := time.Now()
	for _, s := range all {
		for _, a := range s.cluster.Agents {
			u, err := readUsage(a.PID())
			if err != nil {
				return err
			}
			before[a] = u
		}
	}
	if err := wait.Sleep(ctx, d); err != nil {
		return err
	}
	took := time.Since(began).Seconds()
	for i, s := range all {
		into[i] = map[*fleet.Agent]cost{}
		for _, a := range s.cluster.Agents {
			u, err := readUsage(a.PID())
			if err != nil {
				return err
			}
			into[i][a] = cost{
				CPU: 100 * (u.cpu - before[a].cpu).Seconds() / took, Wakeups: float64(u.wakeups-before[a].wakeups) / took,
				Anon: float64(u.anon) / 1024,
			}
		}
	}
	return nil
}

// mean returns the mean cost of the agents, excluding one.
func mean(costs map[*fleet.Agent]cost, of []*fleet.Agent, except *fleet.Agent) cost {
	var sum cost
	n := 0.0
	for _, a := range of {
		if a == except {
			continue
		}
		c := costs[a]
		sum.CPU, sum.Wakeups, sum.Anon = sum.CPU+c.CPU, sum.Wakeups+c.Wakeups, sum.Anon+c.Anon
		n++
	}
	return cost{sum.CPU / n, sum.Wakeups / n, sum.Anon / n}
}

// write writes rate keys per second through a follower until ctx ends.
func write(ctx context.Context, c *fleet.Cluster, rate int) error {
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	through := c.Servers()[0]
	if through == leader {
		through = c.Servers()[1]
	}
	tick := time.NewTicker(time.Second / time.Duration(rate))
	defer tick.Stop()
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		err := c.Call(ctx, through, "PUT", fmt.Sprintf("/v1/kv/fleet/%d", n%1000), n, nil)
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("write: %w", err)
		}
	}
}
