package login

import (
	"context"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
)

const (
	// minFetchInterval bounds the load that bad JWTs put on an issuer.
	minFetchInterval = time.Second
	// maxKeyAge is how long a key works after the issuer has withdrawn it.
	maxKeyAge = 5 * time.Minute
)

// Refresher decides when the keys of auth methods are fetched. Concurrent logins share a fetch. Its zero value is ready.
type Refresher struct {
	mu       sync.Mutex
	byMethod map[string]*fetches
}

// fetches describes the last fetch of one method.
type fetches struct {
	turn  chan struct{} // its holder may fetch, and owns began and err
	began time.Time
	err   error
	ended time.Time // guarded by Refresher.mu, so that a login with a known key does not wait for its turn
}

// IfOld is like [Refresher.Since], but does nothing if the last fetch is recent, whether it failed or not.
func (r *Refresher) IfOld(ctx context.Context, method string, fetch func(context.Context) error) error {
	recent := time.Now().Add(-maxKeyAge)
	if _, ended := r.of(method); ended.After(recent) {
		return nil
	}
	return r.Since(ctx, method, recent, fetch)
}

// Since returns the result of a fetch that began after a time, and calls fetch if there is none. A login that comes too soon
// after the last fetch waits. Otherwise bad JWTs could make the first login with a new key fail.
func (r *Refresher) Since(ctx context.Context, method string, since time.Time, fetch func(context.Context) error) error {
	f, _ := r.of(method)
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if f.began.After(since) {
		return f.err
	}
	if err := wait.Sleep(ctx, time.Until(f.began.Add(minFetchInterval))); err != nil {
		return err
	}
	f.began = time.Now()
	f.err = fetch(context.WithoutCancel(ctx)) // others wait for it
	r.mu.Lock()
	defer r.mu.Unlock()
	f.ended = time.Now()
	return f.err
}

func (r *Refresher) of(method string) (f *fetches, ended time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byMethod == nil {
		r.byMethod = map[string]*fetches{}
	}
	if f = r.byMethod[method]; f == nil {
		f = &fetches{turn: make(chan struct{}, 1)}
		r.byMethod[method] = f
	}
	return f, f.ended
}
