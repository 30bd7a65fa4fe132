package watch

import (
	"context"
	"sync"
)

// LastRun knows whether the latest run of a watch's handler has failed, and lets another goroutine ask for that run to
// be repeated. The zero value is ready for one [Watch]. It is safe for concurrent use.
type LastRun struct {
	mu      sync.Mutex
	failure string
	running bool
	asked   bool               // for a repetition, which has not begun yet
	wake    context.CancelFunc // ends the watch's present wait
}

// Failure returns the error of the handler's latest completed run, or "" if that run has succeeded.
func (l *LastRun) Failure() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failure
}

// Repeat makes the watch call a failed handler once more with the current data, if the plan is [Plan.Repeatable]. It
// does not wait for that call.
//
// It does nothing while the handler runs. Otherwise a handler that reloads its agent and then fails would run for ever.
func (l *LastRun) Repeat() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure == "" || l.running {
		return
	}

	l.asked = true
	if l.wake != nil {
		l.wake()
	}
}

// interruptible returns a context that the next Repeat cancels.
func (l *LastRun) interruptible(ctx context.Context) (context.Context, context.CancelFunc) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ctx, l.wake = context.WithCancel(ctx)
	return ctx, l.wake
}

func (l *LastRun) isAskedFor() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.asked
}

func (l *LastRun) begin() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = true
	l.asked = false
}

func (l *LastRun) end(failure string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = false
	l.failure = failure
}
