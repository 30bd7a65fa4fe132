package consensus

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// watchdog notices writes that do not return: a disk may hang without failing. Raft by
// itself would go on telling its followers that it is well, from goroutines
// that need no disk, and nobody could take its place.
type watchdog struct {
	least  time.Duration      // the limit of a fast disk
	usual  atomic.Int64       // see writeTime
	turned func(stalled bool) // called in order, with mu held
	down   atomic.Bool        // a write is overdue
	stalls atomic.Uint64

	mu      sync.Mutex
	overdue int
	stalled chan struct{}   // closed while a write is overdue, then replaced
	times   []time.Duration // of the latest measured writes, the newest last
}

func newWatchdog(limit time.Duration, turned func(bool)) *watchdog {
	return &watchdog{least: limit, turned: turned, stalled: make(chan struct{})}
}

const (
	measuredWrites = 5
	// limitFactor allows for the write that begins a new log file, which takes up to nine fsyncs.
	limitFactor = 10
	maxLimit    = 30 * time.Second
)

// writeTime returns how long a write usually takes: the median of the latest ones. One stall does not move it.
func (w *watchdog) writeTime() time.Duration { return time.Duration(w.usual.Load()) }

// limit returns when a write is overdue.
func (w *watchdog) limit() time.Duration {
	return max(w.least, min(limitFactor*w.writeTime(), maxLimit))
}

// measure guards a write that waits for the disk, and records how long it took.
func (w *watchdog) measure(write func() error) error {
	began := time.Now()
	err := w.guard(write)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.times = append(w.times[max(0, len(w.times)+1-measuredWrites):], time.Since(began))
	if len(w.times) > 1 {
		w.usual.Store(int64(slices.Sorted(slices.Values(w.times))[(len(w.times)-1)/2]))
	}
	return err
}

// guard runs a write.
func (w *watchdog) guard(write func() error) error {
	var done, late bool // under mu
	alarm := time.AfterFunc(w.limit(), func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if !done {
			late = true
			w.begin()
		}
	})
	err := write()
	if !alarm.Stop() {
		w.mu.Lock()
		defer w.mu.Unlock()
		done = true
		if late {
			w.end()
		}
	}
	return err
}

func (w *watchdog) begin() {
	if w.overdue++; w.overdue == 1 {
		w.stalls.Add(1)
		w.down.Store(true)
		close(w.stalled)
		w.turned(true)
	}
}

func (w *watchdog) end() {
	if w.overdue--; w.overdue == 0 {
		w.stalled = make(chan struct{})
		w.down.Store(false)
		w.turned(false)
	}
}

// hold has the disk count as one that does not answer, until release.
func (w *watchdog) hold() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.begin()
}

func (w *watchdog) release() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.end()
}

// isStalled reports whether a write is overdue.
func (w *watchdog) isStalled() bool { return w.down.Load() }

// onStall returns a channel that is closed once a write is overdue, or is so already.
func (w *watchdog) onStall() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stalled
}
