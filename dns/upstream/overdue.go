package upstream

import (
	"runtime/debug"
	"time"
)

const (
	// overdueWait is how long after the timeout a reply is still cached.
	overdueWait = 10 * time.Second
	// maxOverdue limits the sockets that wait for such replies from one upstream.
	maxOverdue = 64
)

// awaitOverdue takes over an exchange that has timed out, and caches its reply if that still comes. So a name that
// always takes longer than the timeout resolves when the client tries again.
func (r *Resolver) awaitOverdue(f *flight, m member, x exchange) {
	select {
	case m.overdue <- struct{}{}:
	default:
		x.udp.close()
		return
	}
	x.udp.follow(r.ctx)
	done := func() {
		x.udp.close()
		<-m.overdue
	}
	started := r.spawn(func() {
		defer done()
		x.cacheOverdue(f, m)
	})
	if !started {
		done()
	}
}

func (x *exchange) cacheOverdue(f *flight, m member) {
	defer func() {
		if p := recover(); p != nil {
			x.log.Error("panic while reading a reply", "recursor", m.addr, "panic", p, "stack", string(debug.Stack()))
		}
	}()
	msg, err := x.receive(x.ctx, x.udp, x.query, time.Now().Add(overdueWait))
	if err != nil {
		return // the timeout has been reported
	}
	reply, err := x.complete(x.ctx, f.question, msg)
	if err != nil || reply.ttl <= 0 {
		return
	}
	reply.overdue = true
	x.store(f, f.replyOf(m, reply))
}
