//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

// router checks the instances of one episode, and leads its caller to them.
type router interface {
	// start begins the checks. They stop at the end of the episode.
	start(ctx context.Context) error
	// url returns what the caller requests.
	url() string
	// listed is a [listing]. Several goroutines may call it.
	listed() (set, error)
	// passing returns the instances that count as healthy. Each call but the first may wait a few seconds for a change.
	passing(ctx context.Context) (set, error)
}

// disturbance makes running instances go through their incident. It returns when it has nothing left to change.
type disturbance func(context.Context) error

// episode is one service that goes through one incident.
type episode struct {
	incident
	variant variant
	router  router
	column  string
	net     string
	port    int // no other episode has it
	dir     string
	rng     *rand.Rand
	delay   time.Duration // before the instances start
	offset  time.Duration // it places the incident between two probes

	began   time.Time // the start of the incident
	results []float64 // by gauge
	losses  []string  // the cause of each lost request
	closers []func() error
}

func (e *episode) service() string      { return fmt.Sprintf("%s-%d", e.name, e.port) }
func (e *episode) ip(i int) string      { return fmt.Sprintf("%s.%d", e.net, firstIP+i) }
func (e *episode) address(i int) string { return fmt.Sprintf("%s:%d", e.ip(i), e.port) }

// atEnd adds a step to the end of the episode. The last one runs first.
func (e *episode) atEnd(closer func() error) { e.closers = append(e.closers, closer) }

// sleepUntil waits until the incident has an age.
func (e *episode) sleepUntil(ctx context.Context, age time.Duration) error {
	return wait.Sleep(ctx, age-time.Since(e.began))
}

// run fills in the results.
func (e *episode) run(ctx context.Context) (err error) {
	defer func() {
		for _, closer := range slices.Backward(e.closers) {
			err = errors.Join(err, closer())
		}
	}()

	if err := wait.Sleep(ctx, e.delay); err != nil {
		return err
	}

	disturb, err := e.startInstances()
	if err != nil {
		return err
	}
	if err := e.router.start(ctx); err != nil {
		return err
	}
	if err := e.warmUp(ctx); err != nil {
		return fmt.Errorf("before the incident: %w", err)
	}

	return e.measure(ctx, disturb)
}

func (e *episode) startInstances() (disturbance, error) {
	if err := os.MkdirAll(e.dir, 0o700); err != nil {
		return nil, err
	}

	if e.gunicorn {
		return startGunicorns(e)
	}
	return startFaultyInstances(e)
}

// warmUp waits until the service works, and the incident is due. The offset counts from a probe of the first instance.
func (e *episode) warmUp(ctx context.Context) error {
	first := firstInstances(1)
	if err := awaitListing(ctx, e.router.listed, first, first); err != nil {
		return err
	}
	due := time.Now().Add(slowInterval + e.offset)

	all := firstInstances(e.instances)
	if err := awaitListing(ctx, e.router.listed, all, all); err != nil {
		return err
	}
	if err := fleet.Await(ctx, func(ctx context.Context) error { return call(ctx, e.router.url()) }); err != nil {
		return err
	}

	for _, g := range e.gauges {
		if g.prepare == nil {
			continue
		}
		if err := g.prepare(ctx, e); err != nil {
			return err
		}
	}

	return wait.Sleep(ctx, time.Until(due))
}

func (e *episode) measure(ctx context.Context, disturb disturbance) error {
	e.began = time.Now()
	e.results = make([]float64, len(e.gauges))

	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return disturb(ctx) })
	for i, g := range e.gauges {
		group.Go(func() (err error) {
			e.results[i], err = g.read(ctx, e)
			return err
		})
	}
	return group.Wait()
}
