package upstream

import "time"

// Peek is [Resolver.Cached] for the fast path, which copies the reply into a response of its own. It starts no refresh,
// so ok is false for a reply that is due for one. It is also false for a failure, and for a name in the hosts file.
//
// unchanged reports whether Peek would still give the same result, down to the TTLs. It allocates nothing.
func (r *Resolver) Peek(q Question, now time.Time) (reply Reply, ok bool, unchanged func(now time.Time) bool) {
	key := q.key()
	was := r.peek(key, now)
	unchanged = func(now time.Time) bool { return r.peek(key, now) == was }
	if was.entry == nil {
		return Reply{}, false, unchanged
	}
	return was.entry.aged(max(now.Sub(was.entry.put), 0)), true, unchanged
}

// peeked is all that decides the result of Peek.
type peeked struct {
	entry   *entry // nil if there is no reply to use
	age     uint32 // of a fresh entry, in seconds
	expired bool
	inHosts bool
}

func (r *Resolver) peek(key []byte, now time.Time) peeked {
	rt, name := r.routes.Load(), key[:len(key)-keySuffix]
	if rt.hosts.has(name) {
		return peeked{inHosts: true}
	}
	e := rt.cache.get(key)
	if e == nil {
		return peeked{}
	}
	if e.reply.err != nil && !r.isSystem {
		return peeked{}
	}
	switch age := max(now.Sub(e.put), 0); {
	case e.fresh(age) && !e.due(age):
		return peeked{entry: e, age: e.countdown(age)}
	case rt.servesExpired(e, age, name):
		return peeked{entry: e, expired: true}
	}
	return peeked{}
}
