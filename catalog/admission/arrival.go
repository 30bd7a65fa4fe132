package admission

import (
	"io"
	"sync"
	"time"
)

const (
	// lookInterval is how often an Arrival looks at the progress of its message.
	lookInterval = 250 * time.Millisecond

	// tolerableLag is how far a sender may fall behind while its room is wanted. It is enough for TCP to recover from
	// several lost packets in a row.
	tolerableLag = 4 * time.Second

	// urgentLag takes the place of tolerableLag while the demand is urgent, because a request that waits would
	// otherwise fail.
	urgentLag = time.Second
)

// An Arrival reads a message that has been given room at a gate before it has arrived.
//
// Such room is cheap to get: a sender announces a large message, sends nothing more, and keeps others out until its
// deadline. So while others want that room, an Arrival gives up on a sender who has fallen too far behind the pace that
// its deadline requires. While nobody else wants the room, a sender may pause for as long as its deadline allows.
type Arrival struct {
	room    *Room
	from    io.Reader
	perByte time.Duration // the time that each byte may take
	abort   func()

	mu       sync.Mutex
	timer    *time.Timer
	reading  bool          // a Read waits for the sender
	received int           // bytes since the last look
	lag      time.Duration // how far the sender is behind the pace. Sending faster earns no credit for later
	stopped  bool
	aborted  bool
}

// Receive returns an Arrival for a message of size bytes, which its sender has to deliver within timeout. abort must make
// a blocked read fail, and must not block itself. The caller must call Stop.
func (r *Room) Receive(from io.Reader, size int, timeout time.Duration, abort func()) *Arrival {
	a := &Arrival{room: r, from: from, perByte: timeout / time.Duration(size), abort: abort}

	// A healthy sender has filled the socket's buffer while it waited, and catches up at once. One that has hung in the
	// queue must not get more time now, because those behind it have waited just as long.
	a.lag = r.waited

	a.mu.Lock()
	defer a.mu.Unlock()
	a.timer = time.AfterFunc(lookInterval, a.look)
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

// look aborts the message if its sender holds others up.
func (a *Arrival) look() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stopped {
		return
	}

	lost := lookInterval - time.Duration(a.received)*a.perByte
	a.received = 0
	if a.reading {
		a.lag = min(max(a.lag+lost, 0), tolerableLag)
	} else {
		a.lag = 0 // this agent is not waiting for the sender, so any delay is its own
	}

	if lost > 0 && a.holdsOthersUp() { // a sender that is catching up stays
		a.aborted = true
		a.abort()
		return
	}
	a.timer.Reset(lookInterval)
}

func (a *Arrival) holdsOthersUp() bool {
	switch {
	case a.lag >= tolerableLag:
		return a.room.demand() != unwanted
	case a.lag >= urgentLag:
		return a.room.demand() == urgent
	}
	return false
}
