package leave

import (
	"context"
	"sync"

	"muster/catalog/pkg/longlock"
)

// Pausable runs background work that can be paused. The zero value is not paused.
type Pausable struct {
	mu      longlock.Mutex
	paused  bool
	end     context.CancelFunc // cancels the running work; nil if none has started
	ended   chan struct{}      // closed when that work has returned
	resumed chan struct{}      // closed by resume; nil unless paused
}

// Run repeats work until ctx ends, except while paused.
func (p *Pausable) Run(ctx context.Context, work func(context.Context)) {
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

// pause cancels the work, waits for it, and keeps it stopped until resume is called.
func (p *Pausable) pause() (resume func()) {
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
