package consensus

import (
	"context"
	"sync"
)

// writeGate blocks writes during a leadership transfer, so that the target can get every entry. The zero value is open.
type writeGate struct {
	mu       sync.Mutex
	inFlight int           // writes in progress
	reopened chan struct{} // closed when the gate reopens; nil while it is open
}

// close closes the gate until open is called. ok is false if it is already closed.
func (g *writeGate) close() (open func(), ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.reopened != nil {
		return nil, false
	}
	g.reopened = make(chan struct{})
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		close(g.reopened)
		g.reopened = nil
	}, true
}

// wait blocks until the gate is open or ctx ends.
func (g *writeGate) wait(ctx context.Context) error {
	g.mu.Lock()
	shut := g.reopened
	g.mu.Unlock()
	if shut == nil {
		return nil
	}
	select {
	case <-shut:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// enter admits a write unless the gate is closed. The caller calls leave when the write is done.
func (g *writeGate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.reopened != nil {
		return false
	}
	g.inFlight++
	return true
}

func (g *writeGate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inFlight--
}

// idle reports whether no write is in progress.
func (g *writeGate) idle() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.inFlight == 0
}
