package owndelay

import (
	"context"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
)

// Stopwatch divides the time since its start into running time and own delay.
type Stopwatch struct {
	meter  *Meter
	start  time.Time
	before time.Duration // the meter's total at the start
}

// Stopwatch starts a Stopwatch.
func (m *Meter) Stopwatch() Stopwatch {
	now, total := m.read()
	return Stopwatch{meter: m, start: now, before: total}
}

// Read returns both parts of the elapsed time.
func (s Stopwatch) Read() (ran, delay time.Duration) {
	now, total := s.meter.read()
	elapsed := now.Sub(s.start)
	delay = min(total-s.before, elapsed)

	return elapsed - delay, delay
}

// Ran returns the running time.
func (s Stopwatch) Ran() time.Duration {
	ran, _ := s.Read()
	return ran
}

// Sleep waits for a running time. It returns the context's error if the context ends first.
func (m *Meter) Sleep(ctx context.Context, d time.Duration) error {
	watch := m.Stopwatch()
	for left := d; wait.Sleep(ctx, left) == nil; {
		left = watch.nextWait(d)
		if left == 0 {
			break
		}
	}

	return ctx.Err()
}

// nextWait returns when to look again whether a running time has passed, or 0 if it has. It is never so short that
// looking would take the CPU that is missing.
func (s Stopwatch) nextWait(d time.Duration) time.Duration {
	left := d - s.Ran()
	if left <= 0 {
		return 0
	}
	return max(left, alertStep)
}

// AfterFunc is like [time.AfterFunc], for a running time. stop returns false if f has been started.
func (m *Meter) AfterFunc(d time.Duration, f func()) (stop func() bool) {
	a := &alarm{watch: m.Stopwatch(), after: d}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.timer = time.AfterFunc(d, func() {
		if a.rings() {
			f()
		}
	})

	return a.stop
}

// alarm is the state of one AfterFunc.
type alarm struct {
	watch Stopwatch
	after time.Duration

	mu    sync.Mutex
	timer *time.Timer
	over  bool // it has rung or was stopped
}

// rings reports whether the running time has passed. Otherwise it sets the timer again.
func (a *alarm) rings() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.over {
		return false
	}

	if left := a.watch.nextWait(a.after); left > 0 {
		a.timer.Reset(left)
		return false
	}

	a.over = true
	return true
}

func (a *alarm) stop() bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	inTime := !a.over
	a.over = true
	a.timer.Stop()

	return inTime
}

// catchUpTime is the longest running time that CatchUp waits.
const catchUpTime = time.Second

// CatchUp gives a process that has just been delayed the time to read what has arrived meanwhile. Call it before acting
// on a missed deadline: a heartbeat may wait in a socket. Without a delay it returns at once.
func (m *Meter) CatchUp(ctx context.Context) error {
	delay := m.Within(catchUpTime)
	if delay == 0 {
		return ctx.Err()
	}
	return m.Sleep(ctx, delay)
}
