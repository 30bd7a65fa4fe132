//go:build linux

package main

import (
	"context"
	"math/bits"
	"time"

	"muster/contrib/cluster/fleet"
)

// samplePause is the time between two looks at a listing. It divides no interval, so the looks fall anywhere in one.
const samplePause = 730 * time.Millisecond

// gauge takes one figure from an episode.
type gauge struct {
	label   string
	prepare func(context.Context, *episode) error            // runs before the incident; may be nil
	read    func(context.Context, *episode) (float64, error) // runs from the start of the incident
}

var (
	lostRequests  = &gauge{label: "lost requests", read: countLostRequests}
	timeUntilOut  = &gauge{label: "seconds until out", read: secondsUntilOut}
	timeListed    = &gauge{label: "% of the time in DNS", read: percentListed}
	healthChanges = &gauge{label: "changes of ?passing", read: countChanges}
	endedSessions = &gauge{label: "% of sessions ended", prepare: createSession, read: percentEnded}
)

// secondsUntilOut returns the time until no affected instance is listed.
func secondsUntilOut(ctx context.Context, e *episode) (float64, error) {
	err := awaitListing(ctx, e.router.listed, firstInstances(e.affected), 0)
	return time.Since(e.began).Seconds(), err
}

// percentListed returns the share of the time for which an average instance is listed.
func percentListed(ctx context.Context, e *episode) (float64, error) {
	var found, possible int
	for age := samplePause; age < e.window; age += samplePause {
		if err := e.sleepUntil(ctx, age); err != nil {
			return 0, err
		}

		var listed set
		err := fleet.Await(ctx, func(context.Context) (err error) {
			listed, err = e.router.listed()
			return err
		})
		if err != nil {
			return 0, err
		}

		found += bits.OnesCount32(uint32(listed))
		possible += e.instances
	}
	return 100 * float64(found) / float64(possible), nil
}

// countChanges returns how often a watcher sees an instance leave the healthy ones, or return.
func countChanges(ctx context.Context, e *episode) (float64, error) {
	changes := 0
	before := firstInstances(e.instances)
	for {
		now, err := e.router.passing(ctx)
		if err != nil || time.Since(e.began) > e.window {
			return float64(changes), err
		}

		changes += bits.OnesCount32(uint32(now ^ before))
		before = now
	}
}

func createSession(ctx context.Context, e *episode) error {
	return e.router.(*discovery).createSession(ctx)
}

// percentEnded returns 100 if the episode's one session does not outlive the incident, and otherwise 0.
func percentEnded(ctx context.Context, e *episode) (float64, error) {
	if err := e.sleepUntil(ctx, e.window); err != nil {
		return 0, err
	}

	alive, err := e.router.(*discovery).hasSession(ctx)
	if err != nil || alive {
		return 0, err
	}
	return 100, nil
}
