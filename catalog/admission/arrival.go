package admission

import (
	"io"
	"sync"
	"time"
)

// paceInterval is how often an Arrival looks at the progress of its message.
const paceInterval = time.Second

// An Arrival reads a message that has been given room at a gate before it has arrived.
//
// Such room is cheap to get: a sender announces a large message, sends nothing more, and keeps others out until its
// deadline. So while others want room, an Arrival gives up on a sender who is too slow to meet that deadline anyway.
// While nobody else wants room, a sender may pause for as long as its deadline allows.
type Arrival struct {
	gate  *Gate
	from  io.Reader
	pace  int // bytes that must arrive in each paceInterval
	abort func()

	mu       sync.Mutex
	timer    *time.Timer
	reading  bool   // a Read waits for the sender
	received int    // bytes since the last look
	waiters  uint64 // how many the gate had seen at the last look
	stopped  bool
	aborted  bool
}

// Receive returns an Arrival for a message of size bytes, which its sender has to deliver within timeout. abort must make
// a blocked read fail, and must not block itself. The caller must call Stop.
func (g *Gate) Receive(from io.Reader, size int, timeout time.Duration, abort func()) *Arrival {
	a := &Arrival{gate: g, from: from, abort: abort}
	a.pace = int(float64(size) * paceInterval.Seconds() / timeout.Seconds())
	_, a.waiters = g.demand()

	a.mu.Lock()
	defer a.mu.Unlock()
	a.timer = time.AfterFunc(paceInterval, a.look)
	return a
}

// Read implements io.Reader. The error is Busy once the Arrival has given up on its sender.
func (a *Arrival) Read(b []byte) (int, error) {
	a.mu.Lock()
	a.reading = true
	a.mu.Unlock()

	n, err := a.from.Read(b)

	a.mu.Lock()
	defer a.mu.Unlock()
	a.reading = false
	a.received += n
	if a.aborted {
		return n, busy("the request arrived too slowly while others were waiting")
	}
	return n, err
}

// Stop ends the watch. abort is not called after Stop has returned.
func (a *Arrival) Stop() {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.stopped = true
	a.timer.Stop()
}

// look aborts the message if its sender has held others up since the last look.
func (a *Arrival) look() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stopped {
		return
	}

	anyWaits, waiters := a.gate.demand()
	wanted := anyWaits || waiters != a.waiters
	if wanted && a.reading && a.received < a.pace {
		a.aborted = true
		a.abort()
		return
	}

	a.received = 0
	a.waiters = waiters
	a.timer.Reset(paceInterval)
}

// demand reports whether anybody waits for room now, and how many have found none so far.
func (g *Gate) demand() (anyWaits bool, waiters uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()

	return g.waiting > 0, g.arrivals
}
