//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// slowInterval is the usual interval of Consul's checks.
	slowInterval = 10 * time.Second
	// minSlot keeps the many copies of a short incident from overloading the machine when that runs alone.
	minSlot = 2 * time.Second
	// firstEpisodePort is above the ports of the other parts, and below those of outgoing connections.
	firstEpisodePort = 20000
)

// measureIncidents runs all episodes side by side.
func measureIncidents(ctx context.Context, programs []*program, o options) (_ *incidentTable, err error) {
	picked, err := pickIncidents(o.incidents)
	if err != nil {
		return nil, err
	}
	episodes := schedule(picked, programs, o)

	dnsmasq, err := startDnsmasq(o, episodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, dnsmasq.Stop(syscall.SIGKILL)) }()

	group, ctx := errgroup.WithContext(ctx)
	for _, e := range episodes {
		group.Go(func() error {
			if err := e.run(ctx); err != nil {
				return fmt.Errorf("%s: %s: %w", e.column, e.service(), err)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}

	return tabulate(episodes), checkControls(episodes)
}

// checkControls returns an error if a service without a fault has lost requests. The other rows are then too high.
func checkControls(episodes []*episode) error {
	for _, e := range episodes {
		if e.control && len(e.losses) > 0 {
			return fmt.Errorf("%s lost %d requests without a fault: is the machine too busy?", e.column, len(e.losses))
		}
	}
	return nil
}

// schedule returns the episodes of some incidents. A copy has the same times and random numbers in every column.
func schedule(picked []incident, programs []*program, o options) []*episode {
	var longest time.Duration
	for _, in := range picked {
		longest = max(longest, in.window)
	}

	var all []*episode
	for _, in := range picked {
		if o.copies > 0 {
			in.copies = o.copies
		}

		rng := rand.New(rand.NewPCG(o.seed, uint64(crc32.ChecksumIEEE([]byte(in.name)))))

		// The copies spread over the time that the longest incident takes anyway, which keeps the load even.
		slot := (longest - in.window + slowInterval) / time.Duration(in.copies)
		slot = max(slot, minSlot)

		for n := range in.copies {
			seed := rng.Uint64()
			delay := time.Duration(n)*slot + span{0, slot}.draw(rng)

			for _, e := range episodesOf(in, programs) {
				e.net = o.net + ".9"
				e.port = firstEpisodePort + len(all)
				e.dir = filepath.Join(o.dir, "incidents", e.service())
				e.rng = rand.New(rand.NewPCG(seed, 0))
				e.delay = delay
				e.offset = offsetOf(n, in.copies)
				all = append(all, e)
			}
		}
	}
	return all
}

// episodesOf returns an episode for each variant and column to which an incident applies.
func episodesOf(in incident, programs []*program) []*episode {
	var all []*episode
	for _, p := range programs {
		variants := []variant{{}}
		if p.name == thisTree {
			variants = append(variants, in.variants...)
		}

		for _, v := range variants {
			e := &episode{incident: in, variant: v, column: p.name}
			e.router = &discovery{program: p, episode: e}
			all = append(all, e)
		}
	}

	// HAProxy keeps its default interval, and has no sessions.
	if in.interval == 0 && !slices.Contains(in.gauges, endedSessions) {
		e := &episode{incident: in, column: haproxyName}
		e.router = haproxy{e}
		all = append(all, e)
	}
	return all
}

// offsetOf spreads the copies of an incident evenly between two probes at 10 s, so that few of them give a fair mean.
// They also spread evenly between probes at 1 s and 2 s, unless 2 or 5 divides their number.
func offsetOf(n, copies int) time.Duration {
	return slowInterval * time.Duration(2*n+1) / time.Duration(2*copies)
}
