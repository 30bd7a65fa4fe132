package leader

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// guardClock runs the timers of guards while this server leads: it expires failures and advances slow starts. After a
// change of leader each timer starts again.
type guardClock struct {
	applier  applier
	snapshot func() *state.Snapshot
	log      *slog.Logger
}

// guardMinInterval is the minimum time between two passes, so that many steps share one log entry.
const guardMinInterval = 50 * time.Millisecond

// heldRecheck is how often failures that a guard holds in the answers are checked. A hold can end without a change to
// them.
const heldRecheck = time.Second

// run works for one term, until ctx ends.
func (c *guardClock) run(ctx context.Context) {
	due := map[transitionID]transitionTimer{}
	for retry := (retrier{}); ; {
		snap := c.snapshot()
		_, changed := snap.Transitions()
		todo, next := dueTransitions(snap, due, time.Now())
		err := c.apply(ctx, todo)
		if ctx.Err() != nil {
			return
		}
		if delay, failed := retry.record(err, c.log, "cannot update the guards of services, trying again"); failed {
			next = time.Now().Add(delay)
		}
		if wait.Sleep(ctx, guardMinInterval) != nil {
			return
		}
		if wait.SleepOrWake(ctx, time.Until(next), changed) != nil {
			return
		}
	}
}

// transitionID identifies an instance whose health changed.
type transitionID struct{ node, id string }

// transitionTimer is the deadline for one step of a transition, counted from when this leader first saw it.
type transitionTimer struct {
	index uint64
	step  int
	at    time.Time
}

// dueTransitions starts and stops timers to match the state. It returns the steps that are due, and when to check again
// if nothing changes.
func dueTransitions(snap *state.Snapshot, due map[transitionID]transitionTimer, now time.Time) (todo []command.TransitionRef, next time.Time) {
	next = now.Add(time.Hour)
	transitions, _ := snap.Transitions()
	seen := make(map[transitionID]bool, len(transitions))
	for _, r := range transitions {
		id := transitionID{r.Node, r.ID}
		i := snap.Instance(r.Node, r.ID)
		if i == nil || i.Guard == nil { // cannot happen
			continue
		}
		if r.Failed && snap.FailurePinned(r) {
			delete(due, id) // the timer starts when the hold ends
			next = earlier(next, now.Add(heldRecheck))
			continue
		}
		seen[id] = true
		d, known := due[id]
		if !known || d.index != r.Index || d.step != r.Step {
			d = transitionTimer{r.Index, r.Step, now.Add(stepDuration(r, i.Guard))}
			due[id] = d
		}
		if now.Before(d.at) {
			next = earlier(next, d.at)
			continue
		}
		todo = append(todo, command.TransitionRef{Node: r.Node, ID: r.ID, Index: r.Index, Step: r.Step + 1})
	}
	maps.DeleteFunc(due, func(id transitionID, _ transitionTimer) bool { return !seen[id] })
	return todo, next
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
