package upstream

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
)

// flight is a question on its way through the upstreams. Equal questions wait for its reply.
type flight struct {
	key      flightKey
	question Question
	client   netip.Addr // who asked; invalid for a refresh
	routes   *routes
	rule     *rule

	joined atomic.Bool   // an equal question has arrived
	done   chan struct{} // closed when reply is set
	reply  Reply
}

// flightKey keeps a question that arrives after a flush from waiting for a flight that began before it.
type flightKey struct {
	question string // as in the cache
	cache    *replyCache
	epoch    uint64
}

func (rt *routes) newFlight(q Question, client netip.Addr) *flight {
	return &flight{
		key: flightKey{string(q.key()), rt.cache, rt.cache.epoch.Load()}, question: q, client: client, routes: rt, rule: rt.ruleFor(q.name),
		done: make(chan struct{}), reply: Reply{err: errCanceled}, // waiters see this if the work panics
	}
}

// flights holds the flights under way. The zero value is ready to use.
type flights struct {
	mu    sync.Mutex
	byKey map[flightKey]*flight
}

// do calls work, or waits for the result of a running flight with the same key. work runs under its caller's context. If
// that ends first, one of the waiters takes over.
func (s *flights) do(ctx context.Context, f *flight, work func() Reply) (reply Reply, shared bool) {
	for {
		running := s.join(f)
		if running == f {
			defer s.finish(f)
			f.reply = work()
			return f.reply, false
		}
		running.joined.Store(true)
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

// join returns the running flight with the key of f, which is f itself if there was none.
func (s *flights) join(f *flight) *flight {
	s.mu.Lock()
	defer s.mu.Unlock()
	if running, ok := s.byKey[f.key]; ok {
		return running
	}
	if s.byKey == nil {
		s.byKey = map[flightKey]*flight{}
	}
	s.byKey[f.key] = f
	return f
}

// has reports whether a flight is under way.
func (s *flights) has(key flightKey) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byKey[key] != nil
}

func (s *flights) finish(f *flight) {
	s.mu.Lock()
	delete(s.byKey, f.key)
	s.mu.Unlock()
	close(f.done)
}
