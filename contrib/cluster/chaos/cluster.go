//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

// killLeader kills the leader, measures the gap in writes, and restarts it.
func (c *cluster) killLeader(ctx context.Context, w *writer, r *report) error {
	var leader *fleet.Agent
	err := fleet.Await(ctx, func(ctx context.Context) (err error) {
		if err = c.CheckVoters(ctx); err == nil {
			leader, err = c.Leader(ctx)
		}
		return err
	})
	if err != nil {
		return err
	}
	killed := time.Now()
	if err := leader.Stop(syscall.SIGKILL); err != nil {
		return err
	}
	gap, err := w.gapAfter(ctx, killed)
	if err != nil {
		return err
	}
	r.gaps = append(r.gaps, gap)
	if err := leader.Start(); err != nil {
		return err
	}
	if err := c.AwaitUp(ctx, leader); err != nil {
		return err
	}
	return fleet.Await(ctx, c.CheckVoters)
}

// restart stops an agent with a signal and starts it again.
func (c *cluster) restart(ctx context.Context, a *fleet.Agent, sig syscall.Signal) error {
	if err := a.Stop(sig); err != nil {
		return err
	}
	if err := a.Start(); err != nil {
		return err
	}
	if err := c.AwaitUp(ctx, a); err != nil {
		return err
	}
	return fleet.Await(ctx, c.CheckVoters)
}

// killClient kills the last client and measures how long the other agents still return its service.
func (c *cluster) killClient(ctx context.Context, r *report) error {
	dead := c.Last()
	others := slices.DeleteFunc(c.Running(), func(a *fleet.Agent) bool { return a == dead })
	for _, a := range others {
		if err := fleet.Await(ctx, func(context.Context) error { return checkAnswer(a, victimName, fleet.Found) }); err != nil {
			return err
		}
	}
	if err := dead.Stop(syscall.SIGKILL); err != nil {
		return err
	}
	killed := time.Now()
	for _, a := range others {
		if err := fleet.Await(ctx, func(context.Context) error { return checkAnswer(a, victimName, fleet.NoName) }); err != nil {
			return err
		}
	}
	r.detections = append(r.detections, time.Since(killed)) // until the slowest agent
	if err := dead.Start(); err != nil {
		return err
	}
	return c.AwaitUp(ctx, dead)
}

// killServers kills all servers at once and restarts them after a while. Clients must keep answering.
func (c *cluster) killServers(ctx context.Context, downtime time.Duration) error {
	for _, a := range c.Servers() {
		if err := a.Stop(syscall.SIGKILL); err != nil {
			return err
		}
	}
	_ = wait.Sleep(ctx, downtime)
	for _, a := range c.Servers() {
		if err := a.Start(); err != nil {
			return err
		}
	}
	return c.AwaitHealthy(ctx)
}

// cluster is the cluster under test.
type cluster struct{ *fleet.Cluster }

const (
	steadyName = "api.service.consul"    // must always resolve
	victimName = "mortal.service.consul" // on the last client only
)

// populate registers the queried services and waits until every agent returns them.
func (c *cluster) populate(ctx context.Context) error {
	err := fleet.Await(ctx, func(ctx context.Context) error {
		err := c.Call(ctx, c.Agents[0], "PUT", "/v1/catalog/register", map[string]any{
			"Node": "outside", "Address": "192.0.2.1", "Service": map[string]any{"Service": "api", "Port": 80},
		}, nil)
		if err != nil {
			return err
		}
		return c.Call(ctx, c.Last(), "PUT", "/v1/agent/service/register", map[string]any{"Name": "mortal", "Port": 80}, nil)
	})
	if err != nil {
		return err
	}
	for _, a := range c.Running() {
		for _, name := range []string{steadyName, victimName} {
			err := fleet.Await(ctx, func(context.Context) error { return checkAnswer(a, name, fleet.Found) })
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func checkAnswer(a *fleet.Agent, name string, want fleet.Answer) error {
	got, err := fleet.Query(a.DNS(), name, time.Second)
	if err == nil && got != want {
		err = fmt.Errorf("%s answers %s to %s", a.Name, got, name)
	}
	return err
}
