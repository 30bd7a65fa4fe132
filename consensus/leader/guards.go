package leader

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// guardClock runs the timers of guards while this server leads: it expires failures and advances slow starts. After a
// change of leader each timer starts again.
type guardClock struct {
	applier  applier
	snapshot func() *state.Snapshot
	log      *slog.Logger

	timers map[transitionID]transitionTimer
}

// guardMinInterval is the minimum time between two passes, so that many steps share one log entry.
const guardMinInterval = 50 * time.Millisecond

// heldRecheck is how often failures that a guard holds in the answers are checked. A hold can end without a change to
// them.
const heldRecheck = time.Second

// run works for one term, until ctx ends.
func (c *guardClock) run(ctx context.Context) {
	runner{log: c.log, failure: "cannot update the guards of services, trying again"}.run(ctx, c.pass)
}

func (c *guardClock) pass(ctx context.Context) outcome {
	snap := c.snapshot()
	_, changed := snap.Transitions()
	steps, next := c.due(snap, time.Now())

	err := c.apply(ctx, steps)
	return outcome{err: err, next: next, changes: []<-chan struct{}{changed}, gap: guardMinInterval}
}

// transitionID identifies an instance whose health changed.
type transitionID struct{ node, id string }

// transitionTimer is the deadline for one step of a transition, counted from when this leader first saw it.
type transitionTimer struct {
	index uint64
	step  int
	at    time.Time
}

// due starts and stops timers to match the state. It returns the steps that are due, and when to check again if nothing
// changes.
func (c *guardClock) due(snap *state.Snapshot, now time.Time) (steps []command.TransitionRef, next time.Time) {
	next = now.Add(time.Hour)
	transitions, _ := snap.Transitions()
	running := make(map[transitionID]transitionTimer, len(transitions))

	for _, r := range transitions {
		i := snap.Instance(r.Node, r.ID)
		if i == nil || i.Guard == nil { // cannot happen
			continue
		}
		if r.Failed && snap.FailurePinned(r) { // its timer starts when the guard no longer keeps the instance
			next = earlier(next, now.Add(heldRecheck))
			continue
		}

		id := transitionID{r.Node, r.ID}
		timer, known := c.timers[id]
		if !known || timer.index != r.Index || timer.step != r.Step {
			timer = transitionTimer{r.Index, r.Step, now.Add(stepDuration(r, i.Guard))}
		}
		running[id] = timer

		if now.Before(timer.at) {
			next = earlier(next, timer.at)
			continue
		}
		steps = append(steps, command.TransitionRef{Node: r.Node, ID: r.ID, Index: r.Index, Step: r.Step + 1})
	}

	c.timers = running
	return steps, next
}

// stepDuration is how long a failure is remembered, or a slow start stays at one step.
func stepDuration(r *catalog.HealthTransition, g *catalog.Guard) time.Duration {
	if r.Failed {
		return g.Window()
	}
	return g.SlowStart / catalog.RampSteps
}

// apply commits the steps that are due.
func (c *guardClock) apply(ctx context.Context, todo []command.TransitionRef) error {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	var errs []error
	for part := range slices.Chunk(todo, maxBatch) {
		if _, err := c.applier.Apply(ctx, &command.AdvanceTransitions{Transitions: part}); err != nil {
			errs = append(errs, fmt.Errorf("tend guards: %w", err))
		}
	}
	return errors.Join(errs...)
}
