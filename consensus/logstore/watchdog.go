package logstore

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/pkg/owndelay"
)

// Watchdog detects writes that hang instead of failing. Raft sends heartbeats from goroutines that do not touch the
// disk, so a leader with a hung disk would otherwise never be replaced.
type Watchdog struct {
	minTimeout time.Duration      // the timeout for a fast disk
	own        *owndelay.Meter    // a write that waits for the CPU says nothing about the disk
	median     atomic.Int64       // see WriteTime
	onChange   func(stalled bool) // called in order, with mu held
	down       atomic.Bool        // a write is overdue
	stalls     atomic.Uint64

	mu      sync.Mutex
	overdue int
	signal  chan struct{}   // closed while a write is overdue, then replaced
	times   []time.Duration // durations of the latest writes, oldest first
}

func newWatchdog(limit time.Duration, own *owndelay.Meter, onChange func(bool)) *Watchdog {
	return &Watchdog{minTimeout: limit, own: own, onChange: onChange, signal: make(chan struct{})}
}

const (
	measuredWrites = 5
	// timeoutFactor allows for the write that starts a new segment, which takes up to nine fsyncs.
	timeoutFactor = 10
	maxTimeout    = 30 * time.Second
)

// WriteTime returns the median duration of the latest writes. A single stall does not change it.
func (w *Watchdog) WriteTime() time.Duration { return time.Duration(w.median.Load()) }

// Timeout returns how long a write may take before the disk counts as stalled.
func (w *Watchdog) Timeout() time.Duration {
	return max(w.minTimeout, min(timeoutFactor*w.WriteTime(), maxTimeout))
}

// measure is like watch, and also records the duration. It is for writes that sync.
func (w *Watchdog) measure(write func() error) error {
	clock := w.own.Stopwatch()
	err := w.watch(write)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.times = append(w.times[max(0, len(w.times)+1-measuredWrites):], clock.Ran())
	if len(w.times) > 1 {
		w.median.Store(int64(slices.Sorted(slices.Values(w.times))[(len(w.times)-1)/2]))
	}
	return err
}

// watch runs write, and counts the disk as stalled from the timeout until write returns.
func (w *Watchdog) watch(write func() error) error {
	var done, late bool // guarded by mu
	stopAlarm := w.own.AfterFunc(w.Timeout(), func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if !done {
			late = true
			w.begin()
		}
	})
	err := write()
	if !stopAlarm() {
		w.mu.Lock()
		defer w.mu.Unlock()
		done = true
		if late {
			w.end()
		}
	}
	return err
}

func (w *Watchdog) begin() {
	if w.overdue++; w.overdue == 1 {
		w.stalls.Add(1)
		w.down.Store(true)
		close(w.signal)
		w.onChange(true)
	}
}

func (w *Watchdog) end() {
	if w.overdue--; w.overdue == 0 {
		w.signal = make(chan struct{})
		w.down.Store(false)
		w.onChange(false)
	}
}

// Hold counts the disk as stalled until Release.
func (w *Watchdog) Hold() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.begin()
}

// Release undoes Hold.
func (w *Watchdog) Release() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.end()
}

// Stalls returns how many times the disk has stalled.
func (w *Watchdog) Stalls() uint64 { return w.stalls.Load() }

// Stalled reports whether a write is overdue or the watchdog is held.
func (w *Watchdog) Stalled() bool { return w.down.Load() }

// StallSignal returns a channel that is closed when the disk stalls, or is closed already if it is stalled.
func (w *Watchdog) StallSignal() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.signal
}
