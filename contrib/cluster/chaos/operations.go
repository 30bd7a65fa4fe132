//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"muster/contrib/cluster/fleet"
)

// operator changes a running cluster as contrib/docs/run/servers.md says.
type operator struct {
	c        *cluster
	monitors monitors
	muster   string // path of the binary
	tls      string // directory of the certificates
	round    int    // counts from 0; odd rounds turn off what even rounds turned on
}

// operations lists the changes in order. Each leaves the cluster healthy.
var operations = []struct {
	name string
	do   func(*operator, context.Context) error
}{
	{"growth to five servers", (*operator).grow},
	{"renamed servers", (*operator).rename},
	{"refused leave", (*operator).refuse},
	{"replaced server", (*operator).replace},
	{"return to three servers", (*operator).shrink},
	{"encrypted gossip", (*operator).encrypt},
	{"TLS", (*operator).secure},
	{"reload with keys that need a restart", (*operator).reload},
	{"rolling restart", (*operator).restartAll},
}

// operate runs all operations once.
func (o *operator) operate(ctx context.Context, r *report) error {
	for _, op := range operations {
		began := time.Now()
		err := op.do(o, ctx)
		if err == nil {
			err = fleet.Await(ctx, o.c.CheckVoters)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", op.name, err)
		}
		r.Operations++
		r.steps = append(r.steps, fmt.Sprintf("%s: %.1f s", op.name, time.Since(began).Seconds()))
	}
	return nil
}

func (o *operator) grow(ctx context.Context) error {
	for _, a := range o.c.Spares() {
		if err := a.Start(); err != nil {
			return err
		}
	}
	return o.c.AwaitHealthy(ctx)
}

// shrink makes the spare servers leave.
func (o *operator) shrink(ctx context.Context) error {
	for _, a := range o.c.Spares() {
		if err := o.leave(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

// replace makes a server leave and starts it again with an empty data directory.
func (o *operator) replace(ctx context.Context) error {
	a := o.c.Servers()[0]
	if err := o.leave(ctx, a); err != nil {
		return err
	}
	if err := a.Start(); err != nil {
		return err
	}
	return o.c.AwaitHealthy(ctx)
}

// leave makes an agent leave and empties its data directory.
func (o *operator) leave(ctx context.Context, a *fleet.Agent) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	a.MarkDown()
	if err := o.c.Call(ctx, a, "PUT", "/v1/agent/leave", nil, nil); err != nil {
		return err
	}
	if err := a.Wait("its leave"); err != nil {
		return err
	}
	return a.Wipe()
}

// refuse kills two of five servers and checks that a third may not leave, because the last two have no quorum.
func (o *operator) refuse(ctx context.Context) error {
	leader, err := o.c.Leader(ctx)
	if err != nil {
		return err
	}
	followers := slices.DeleteFunc(slices.Concat(o.c.Servers(), o.c.Spares()), func(a *fleet.Agent) bool { return a == leader })
	dead := followers[:2]
	for _, a := range dead {
		if err := a.Stop(syscall.SIGKILL); err != nil {
			return err
		}
	}
	err = fleet.Await(ctx, func(ctx context.Context) error { return o.checkStatus(ctx, "failed", 4, dead) })
	if err != nil {
		return err
	}
	asked, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	err = o.c.Call(asked, followers[2], "PUT", "/v1/agent/leave", nil, nil)
	if err == nil || !strings.Contains(err.Error(), "409 Conflict") {
		return fmt.Errorf("the leave of %s was not refused with 409: %w", followers[2].Name, errors.Join(errors.New("unexpected response"), err))
	}
	for _, a := range dead {
		if err := a.Start(); err != nil {
			return err
		}
	}
	return o.c.AwaitHealthy(ctx)
}

// rename renames two of the first three servers. The new names sort before the old ones, and after them in odd rounds.
func (o *operator) rename(ctx context.Context) error {
	for _, a := range o.c.Servers()[:2] {
		before := a.Node
		if a.Node = "a" + a.Name; before == a.Node {
			a.Node = a.Name
		}
		if err := o.c.restart(ctx, a, syscall.SIGTERM); err != nil {
			return err
		}
		former := &fleet.Agent{Node: before}
		err := fleet.Await(ctx, func(ctx context.Context) error {
			return errors.Join(o.checkStatus(ctx, "alive", 1, []*fleet.Agent{a}), o.checkStatus(ctx, "left", 3, []*fleet.Agent{former}))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// reload adds a service and a join address to all agents. Only the service takes effect without a restart.
func (o *operator) reload(ctx context.Context) error {
	service := fmt.Sprintf("reloaded%d", o.round)
	for _, a := range o.c.Agents {
		a.Settings["service"] = map[string]any{"name": service, "port": 80}
		a.Settings["retry_join"] = []string{o.c.Spares()[o.round%spareServers].IP}
	}
	for _, a := range o.c.Running() {
		if err := a.Configure(); err != nil {
			return err
		}
		var body fleet.Text
		if err := o.c.Call(ctx, a, "PUT", "/v1/agent/reload", nil, &body); err != nil {
			return err
		}
		if !strings.Contains(string(body), "restart of the agent is needed for retry_join") {
			return fmt.Errorf("unexpected reload response from %s: %s", a.Name, body)
		}
	}
	for _, a := range o.c.Running() {
		if err := fleet.Await(ctx, func(context.Context) error { return checkAnswer(a, service+".service.consul", fleet.Found) }); err != nil {
			return err
		}
	}
	return nil
}

// restartAll restarts one agent after the other, servers first.
func (o *operator) restartAll(ctx context.Context) error {
	for _, a := range o.c.Running() {
		restart := func() error { return o.c.restart(ctx, a, syscall.SIGTERM) }
		if a == o.c.stableClient() {
			restart = func() error { return o.monitors.stable.restartClient(ctx, syscall.SIGTERM, o.monitors.queries) }
		}
		if err := restart(); err != nil {
			return fmt.Errorf("restart of %s: %w", a.Name, err)
		}
	}
	return nil
}

// member is an entry of /v1/agent/members.
type member struct {
	Name   string
	Status int // 1 alive, 3 left, 4 failed
	Tags   map[string]string
}

// members returns the leader's member list. The leader is the first to mark an old name as left.
func (o *operator) members(ctx context.Context) (list []member, err error) {
	leader, err := o.c.Leader(ctx)
	if err != nil {
		return nil, err
	}
	err = o.c.Call(ctx, leader, "GET", "/v1/agent/members", nil, &list)
	return list, err
}

// checkStatus returns nil if all the agents have the status.
func (o *operator) checkStatus(ctx context.Context, word string, status int, agents []*fleet.Agent) error {
	list, err := o.members(ctx)
	if err != nil {
		return err
	}
	for _, a := range agents {
		if !slices.ContainsFunc(list, func(m member) bool { return m.Name == a.Node && m.Status == status }) {
			return fmt.Errorf("%s is not %s", a.Node, word)
		}
	}
	return nil
}
