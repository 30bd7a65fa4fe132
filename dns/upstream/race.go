package upstream

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"
)

// errLost cancels the remaining attempts when one has succeeded.
var errLost = errors.New("another upstream was faster")

// race asks the upstreams in order until one replies NOERROR or NXDOMAIN. The next is asked as soon as an attempt
// fails, and once per query also when a reply is late. The first good reply wins. A single upstream is asked again
// instead, because packets get lost.
//
// At most two attempts run at once, and race waits for all of them to end. It returns a truncated reply only if no
// upstream gave a complete one.
func (r *Resolver) race(ctx context.Context, q Question) Reply {
	order := r.pool.order(time.Now(), r.random, r.timeout)
	if len(order) == 1 {
		order = append(order, order[0])
	}
	r.hedges.earn()
	ctx, cancel := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	defer func() {
		cancel(errLost)
		running.Wait()
	}()

	tries := make(chan Reply, len(order))
	late := time.NewTimer(0)
	defer late.Stop()
	waiting, next, hedged := 0, 0, false
	begin := func() {
		u := order[next]
		waiting, next = waiting+1, next+1
		late.Reset(r.pool.delay(u, r.timeout))
		running.Go(func() { tries <- r.try(ctx, u, q) })
	}
	begin()
	var failures []string
	var cut Reply
	for waiting > 0 {
		select {
		case f := <-tries:
			if f.err == nil && !f.truncated {
				return f
			}
			waiting--
			if f.truncated {
				cut = f
			} else {
				failures = append(failures, f.err.Error())
			}
			if next < len(order) && order[next] != order[next-1] && ctx.Err() == nil {
				begin()
			}
		case <-late.C:
			if hedged || next == len(order) || !r.hedges.spend() {
				continue
			}
			hedged = true
			r.metrics.Hedged()
			begin()
		}
	}
	if ctx.Err() != nil {
		return Reply{err: errCanceled}
	}
	if cut.truncated {
		return cut
	}
	return Reply{err: errors.New(strings.Join(failures, "; ")), negative: true, ttl: failureTTL}
}
