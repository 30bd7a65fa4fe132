package upstream

import (
	"context"
	"errors"
	"sync"
)

// errCanceled means that the caller gave up before there was an answer.
var errCanceled = errors.New("given up")

// flights lets concurrent equal questions share one upstream query. The zero value is ready to use.
type flights struct {
	mu    sync.Mutex
	byKey map[string]*flight
}

type flight struct {
	done  chan struct{} // closed when reply is set
	reply Reply
}

// do calls work, or waits for the result of a running call with the same key. work runs under its caller's context. If
// that ends first, one of the waiters takes over.
func (f *flights) do(ctx context.Context, key string, work func() Reply) (reply Reply, shared bool) {
	for {
		running, mine := f.join(key)
		if mine {
			defer f.finish(key, running)
			running.reply = work()
			return running.reply, false
		}
		select {
		case <-ctx.Done():
			return Reply{err: errCanceled}, true
		case <-running.done:
			if !errors.Is(running.reply.err, errCanceled) {
				return running.reply, true
			}
		}
	}
}

// join returns the flight for a key, and whether the caller must run it.
func (f *flights) join(key string) (running *flight, mine bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if running, ok := f.byKey[key]; ok {
		return running, false
	}
	if f.byKey == nil {
		f.byKey = map[string]*flight{}
	}
	// Waiters see errCanceled if work panics.
	running = &flight{done: make(chan struct{}), reply: Reply{err: errCanceled}}
	f.byKey[key] = running
	return running, true
}

func (f *flights) finish(key string, running *flight) {
	f.mu.Lock()
	delete(f.byKey, key)
	f.mu.Unlock()
	close(running.done)
}
