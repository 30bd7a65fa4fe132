package upstream

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"
)

var (
	// errCanceled means that the caller gave up before there was an answer.
	errCanceled = errors.New("given up")
	// errLost cancels the remaining attempts when one has succeeded.
	errLost = errors.New("another upstream was faster")
)

// ask asks the upstreams of a rule until one replies NOERROR or NXDOMAIN. Those that are down come last.
func (r *Resolver) ask(ctx context.Context, f *flight) Reply {
	order := slices.Clone(f.rule.members)
	if f.routes.Random {
		rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	}
	var down []member
	order = slices.DeleteFunc(order, func(m member) bool {
		isDown := m.passOver(f.question)
		if isDown {
			down = append(down, m)
		}
		return isDown
	})
	order = append(order, down...)

	var got results
	if f.routes.Random && len(order) > 1 {
		r.race(ctx, f, order, &got)
	} else {
		// A later upstream may not know the names of an earlier one. It is not even asked early, which would show it
		// internal names.
		for _, m := range order {
			if got.add(r.try(ctx, f, m)) || ctx.Err() != nil {
				break
			}
		}
	}
	switch {
	case ctx.Err() != nil && !got.complete():
		return Reply{err: errCanceled}
	case got.best.msg != nil:
		return got.best
	}
	for _, err := range f.rule.missing {
		got.failures = append(got.failures, err.Error())
	}
	if len(got.failures) == 0 {
		got.failures = []string{"no recursor is known yet"}
	}
	return Reply{err: errors.New(strings.Join(got.failures, "; ")), negative: true, errors: got.errors}
}

// results collects the attempts for one question.
type results struct {
	best     Reply
	failures []string
	errors   []byte // the extended errors of the first failure that has any
}

// add records an attempt, and reports whether the search is over. A truncated reply yields to a complete answer, but not
// to the denial of an upstream that knows less.
func (s *results) add(f Reply) (done bool) {
	switch {
	case f.err != nil:
		s.failures = append(s.failures, f.err.Error())
		if s.errors == nil {
			s.errors = f.errors
		}
		return false
	case s.best.msg == nil, !f.truncated && !(f.negative && f.failover):
		s.best = f
	}
	return !f.truncated
}

func (s *results) complete() bool { return s.best.msg != nil && !s.best.truncated }

// race asks upstreams that are equals. The next is asked as soon as an attempt fails, and once per query also when a
// reply is late. At most two attempts run at once, and race waits for all of them to end.
func (r *Resolver) race(ctx context.Context, f *flight, order []member, got *results) {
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
		m := order[next]
		waiting, next = waiting+1, next+1
		late.Reset(r.delay(m.upstream, f.routes.Timeout))
		running.Go(func() { tries <- r.try(ctx, f, m) })
	}
	for begin(); waiting > 0; {
		select {
		case reply := <-tries:
			if got.add(reply) {
				return
			}
			if waiting--; next < len(order) && ctx.Err() == nil {
				begin()
			}
		case <-late.C:
			if hedged || next == len(order) || !order[next-1].hedges.spend() {
				continue
			}
			hedged = true
			r.metrics.Hedged()
			begin()
		}
	}
}

// replyOf marks a reply with the upstream that sent it.
func (f *flight) replyOf(m member, reply Reply) Reply {
	reply.from = m.addr
	if !m.preferred && !f.routes.Random {
		return reply.asFailover()
	}
	return reply
}

// try asks one upstream and updates its health. A panic becomes an error, so that a bug does not stop the agent.
func (r *Resolver) try(ctx context.Context, f *flight, m member) (reply Reply) {
	u, timeout := m.upstream, f.routes.Timeout
	defer func() {
		if p := recover(); p != nil {
			r.log.Error("panic while querying a recursor", "recursor", u.addr, "panic", p, "stack", string(debug.Stack()))
			reply = Reply{err: fmt.Errorf("recursor %s: internal error", u.addr)}
		}
	}()
	u.hedges.earn()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	begun, replies, probed := time.Now(), u.state().replies, false
	x := exchange{Resolver: r, to: u, timeout: timeout, late: func(urgent bool) {
		// A name that the host's servers send back is refused, so it cannot loop.
		if !probed && !r.isSystem && f.mayLoop(u) && !u.isDown() && u.allowProbe(time.Now(), urgent) {
			probed = true
			r.spawn(func() { r.probeLoop(ctx, abort, u, f.question, timeout) })
		}
		if urgent && u.state().replies == replies {
			r.check(u, timeout)
		}
	}}
	defer func() {
		if x.overdue && f.routes.CacheBytes > 0 {
			r.awaitOverdue(f, m, x)
		} else {
			x.udp.close()
		}
	}()
	reply, err := x.ask(ctx, f.question)
	if op, ok := errors.AsType[*net.OpError](err); ok {
		op.Source = nil // a reused socket would name its first port
	}

	_, refused := errors.AsType[refusal](err)
	network, _ := errors.AsType[net.Error](err)
	switch cause := context.Cause(ctx); {
	case err == nil:
		r.metrics.Tried("ok")
		r.metrics.Replied(time.Since(begun))
		u.answered(f.question, x.rtt)
		return f.replyOf(m, reply)
	case refused:
		r.metrics.Tried("refused")
	case errors.Is(cause, errLoop):
		r.metrics.Tried("loop")
		err = errLoop
	case errors.Is(cause, errLost):
		r.metrics.Tried("lost")
		if time.Since(begun) >= r.delay(u, timeout) && u.state().replies == replies {
			r.check(u, timeout)
		}
	case cause != nil: // the caller gave up, which says nothing about the upstream
		return Reply{err: errCanceled}
	case network != nil && network.Timeout():
		r.metrics.Tried("timeout")
		err = fmt.Errorf("no reply in %s", timeout)
		r.unanswered(u, f.question, replies, err)
	default:
		r.metrics.Tried("other")
		r.unanswered(u, f.question, replies, err)
	}
	return Reply{err: fmt.Errorf("recursor %s: %w", u.addr, err), errors: reply.errors}
}
