//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

const (
	// The instances of a trial. Instance 0 fails.
	allThree set = 0b111
	otherTwo set = 0b110

	// calmTime is the least time between a change in DNS and the next event.
	calmTime = 3 * time.Second
)

// trial is one service of three instances, of which one goes through every event once.
type trial struct {
	*program
	interval time.Duration
	offset   time.Duration // added to calmTime; it places the events between two probes
	port     int
}

func (t *trial) service() string      { return fmt.Sprintf("trial-%d", t.port) }
func (t *trial) ip(i int) string      { return fmt.Sprintf("%s.%d", t.net, firstIP+i) }
func (t *trial) address(i int) string { return fmt.Sprintf("%s:%d", t.ip(i), t.port) }

// hosts returns the agent of each instance.
func (t *trial) hosts() []*fleet.Agent {
	return []*fleet.Agent{t.Clients()[0], t.Servers()[0], t.Servers()[1]}
}

func (t *trial) run(ctx context.Context) (map[string]time.Duration, error) {
	for _, i := range []int{1, 2} {
		l, err := net.Listen("tcp", t.address(i))
		if err != nil {
			return nil, err
		}
		defer l.Close()
		go serve(l) // until it is closed

		if err := t.register(ctx, i); err != nil {
			return nil, err
		}
	}
	if err := t.await(ctx, otherTwo); err != nil {
		return nil, err
	}

	e := &endpoint{address: t.address(0)}
	defer e.kill()
	if err := e.start(); err != nil {
		return nil, err
	}

	outcomes, err := t.runEvents(ctx, e)
	if err != nil {
		return nil, err
	}
	for _, a := range t.hosts() {
		err = errors.Join(err, t.Call(ctx, a, "PUT", "/v1/agent/service/deregister/"+t.service(), nil, nil))
	}
	return outcomes, err
}

func (t *trial) register(ctx context.Context, i int) error {
	def := map[string]any{"name": t.service(), "address": t.ip(i), "port": t.port, "check": t.check(t.address(i), t.interval)}
	return t.Call(ctx, t.hosts()[i], "PUT", "/v1/agent/service/register", def, nil)
}

func (t *trial) runEvents(ctx context.Context, e *endpoint) (map[string]time.Duration, error) {
	signal := func(s syscall.Signal) func() error {
		return func() error { return e.process.Signal(s) }
	}

	outcomes := map[string]time.Duration{}
	for _, step := range []struct {
		event string // empty if the step only prepares the next
		cause func() error
		want  set
	}{
		{"", func() error { return t.register(ctx, 0) }, allThree},
		{errors503, signal(toggleErrors), otherTwo},
		{recovers, signal(toggleErrors), allThree},
		{killed, signal(syscall.SIGKILL), otherTwo},
		{"", e.start, allThree},
		{hangs, signal(syscall.SIGSTOP), otherTwo},
	} {
		if step.event != "" {
			_ = wait.Sleep(ctx, calmTime+t.offset) // await reports the end of ctx
		}

		got, err := t.measure(ctx, step.cause, step.want)
		if err != nil {
			return nil, fmt.Errorf("after %d events: %w", len(outcomes), err)
		}
		if step.event != "" {
			outcomes[step.event] = got
		}
	}
	return outcomes, nil
}

// measure causes an event, and returns the time until DNS has the wanted instances.
func (t *trial) measure(ctx context.Context, cause func() error, want set) (time.Duration, error) {
	began := time.Now()
	if err := cause(); err != nil {
		return 0, err
	}

	err := t.await(ctx, want)
	return time.Since(began), err
}

// await waits until the last client answers with exactly the wanted instances.
func (t *trial) await(ctx context.Context, want set) error {
	inDNS := func() (set, error) { return askDNS(t.Last(), t.service()) }
	return awaitListing(ctx, inDNS, allThree, want)
}
