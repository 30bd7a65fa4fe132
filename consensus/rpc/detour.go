package rpc

import (
	"sync"
	"time"
)

// breaker is a circuit breaker per destination. While it is open, requests for that destination go through another
// server.
type breaker struct {
	mu       sync.Mutex
	failedAt map[string]time.Time
}

func newBreaker() *breaker { return &breaker{failedAt: map[string]time.Time{}} }

// allow reports whether to contact a destination directly. After a failure it refuses for avoidFor, and then allows one
// trial per second.
func (d *breaker) allow(addr string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	at, lost := d.failedAt[addr]
	switch {
	case !lost:
		return true
	case time.Since(at) < avoidFor:
		return false
	}
	d.failedAt[addr] = at.Add(connectTimeout) // other requests wait for the result of this trial
	return true
}

// failing reports whether a destination has not answered since its last failure.
func (d *breaker) failing(addr string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, lost := d.failedAt[addr]
	return lost
}

// record stores whether a destination answered.
func (d *breaker) record(addr string, answered bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if answered {
		delete(d.failedAt, addr)
		return
	}
	now := time.Now()
	d.failedAt[addr] = now
	for other, at := range d.failedAt {
		if now.Sub(at) > 10*avoidFor { // no longer in use
			delete(d.failedAt, other)
		}
	}
}
