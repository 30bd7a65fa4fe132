// Package owndelay measures how long this process could not run: it lacked CPU, was stopped, or was swapped out.
//
// An agent judges instances, hosts and disks by the time that they take to answer. While the agent does not run, their
// answers wait in its sockets, and all of them look slow. So a rule that blames somebody for a wait counts only
// running time, which is the elapsed time less the own delay.
package owndelay

import (
	"context"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
)

const (
	// A Meter sleeps in steps, and counts how late it wakes up. It misses a delay within a step. So its steps are short
	// for alertTime after each delay, and otherwise long and cheap.
	idleStep  = 250 * time.Millisecond
	alertStep = 20 * time.Millisecond
	alertTime = 5 * time.Second
	// On a beat, an idle step ends at the next beat, except for one in offBeatEvery. A CPU quota stops a process in the
	// same part of every 100 ms. All beats could fall into the other part, and the Meter would then never be late.
	offBeatEvery = 5
	// tolerance is the delay that every scheduler causes. It does not count.
	tolerance = 20 * time.Millisecond

	// A process is starved while it has been delayed for starvedDelay within the last Window.
	Window       = 30 * time.Second
	starvedDelay = 2 * time.Second
)

// Meter measures the own delay. It is safe for concurrent use. A nil Meter sees none, and neither does a zero one
// before Run.
type Meter struct {
	// Beat lets most steps end when the process wakes up anyway. It may be nil. Set it before Run.
	Beat *wait.Beat

	mu     sync.Mutex
	steps  int           // counts the idle steps
	due    time.Time     // the end of the current step
	total  time.Duration // of the steps that have ended
	recent []span        // their delays within the Window, oldest first
}

// span is one delay.
type span struct{ from, to time.Time }

// Run measures until ctx ends. All time after that is delay, until Run is called again.
func (m *Meter) Run(ctx context.Context) {
	for wait.Sleep(ctx, m.nextStep()) == nil {
		// A goroutine that a timer wakes runs first. One that reads a reply waits behind all other work, so this one does too.
		runtime.Gosched()
	}
}

// nextStep ends the current step, and returns the length of the next.
func (m *Meter) nextStep() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()

	now := time.Now()
	if late := m.overdue(now); late > 0 {
		m.total += late
		m.recent = append(m.recent, span{m.due, now})
	}

	for len(m.recent) > 0 && now.Sub(m.recent[0].to) > Window {
		m.recent = m.recent[1:]
	}

	step := alertStep
	if n := len(m.recent); n == 0 || now.Sub(m.recent[n-1].to) >= alertTime {
		step = m.nextIdleStep()
	}

	m.due = now.Add(step)
	return step
}

// nextIdleStep returns the length of a step while there is no recent delay.
func (m *Meter) nextIdleStep() time.Duration {
	if m.Beat == nil {
		return idleStep
	}

	step := m.Beat.Until(wait.BeatPeriod)
	m.steps++
	if m.steps%offBeatEvery == 0 {
		return rand.N(step)
	}
	return step
}

// overdue returns the delay of the current step. After a stall, other goroutines may ask before Run has woken up.
func (m *Meter) overdue(now time.Time) time.Duration {
	late := now.Sub(m.due)
	if m.due.IsZero() || late <= tolerance {
		return 0
	}
	return late
}

// read returns the time, and all delay until then.
func (m *Meter) read() (now time.Time, total time.Duration) {
	if m == nil {
		return time.Now(), 0
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	now = time.Now()
	return now, m.total + m.overdue(now)
}

// Total returns all delay so far. It never falls.
func (m *Meter) Total() time.Duration {
	_, total := m.read()
	return total
}

// Within returns the delay within a time before now. That time is at most the Window.
func (m *Meter) Within(last time.Duration) time.Duration {
	if m == nil {
		return 0
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	now := time.Now()
	from := now.Add(-last)
	sum := min(last, m.overdue(now))
	for _, s := range slices.Backward(m.recent) {
		if s.to.Before(from) {
			break
		}
		sum += s.to.Sub(wait.Later(s.from, from))
	}

	return sum
}

// RanWithin returns the running time within a time before now. It knows no delay before the Window.
func (m *Meter) RanWithin(last time.Duration) time.Duration {
	return last - m.Within(min(last, Window))
}

// Starved reports whether the recent delay can explain timeouts. Advice about networks and disks would mislead then.
func (m *Meter) Starved() bool { return m.Within(Window) >= starvedDelay }
