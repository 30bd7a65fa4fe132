package agent

import (
	"context"
	"sync"
)

// pausable is work in the background that can be interrupted. The zero value is not paused.
type pausable struct {
	mu      sync.Mutex
	paused  bool
	end     context.CancelFunc // of the work under way; nil: none is
	ended   chan struct{}      // closed when that has returned
	resumed chan struct{}      // closed by resume; nil unless paused
}

// run does the work again and again until ctx ends, except while it is paused.
func (p *pausable) run(ctx context.Context, work func(context.Context)) {
	for ctx.Err() == nil {
		p.mu.Lock()
		if p.paused {
			resumed := p.resumed
			p.mu.Unlock()
			select {
			case <-resumed:
			case <-ctx.Done():
			}
			continue
		}
		inner, cancel := context.WithCancel(ctx)
		ended := make(chan struct{})
		p.end, p.ended = cancel, ended
		p.mu.Unlock()
		work(inner)
		cancel()
		close(ended)
	}
}

// pause ends the work, waits for that, and keeps it from starting again until resume is called.
func (p *pausable) pause() (resume func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.paused {
		return func() {}
	}
	p.paused, p.resumed = true, make(chan struct{})
	if p.end != nil {
		p.end()
		<-p.ended
	}
	return sync.OnceFunc(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.paused = false
		close(p.resumed)
	})
}
