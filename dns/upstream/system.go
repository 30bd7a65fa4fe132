package upstream

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"
)

var errNoServer = errors.New("the host has no name server")

// System asks the name servers in the host's resolv.conf. An agent without recursors uses them for the targets of its
// own aliases, and for no other name. It is safe for concurrent use.
//
// It has a cache of its own, so that nothing that it has learned can answer a query for an outside name. Most agents
// never need it, so it reads the file only from its first use on.
type System struct {
	r     *Resolver
	file  string
	start sync.Once
}

// newSystem returns the System that belongs to a resolver. Its failures are in no metric and no log: an alias is
// valid without its target, and a closed network would get alerts about recursors although none is configured.
func newSystem(of *Resolver, deps Deps) *System {
	s := &System{file: deps.ResolvConf}

	deps.ResolvConf = ""
	deps.Metrics = nil
	deps.Logger = nil
	s.r = New(Config{}, deps)
	s.r.own = of.own
	s.r.isSystem = true

	s.reload(of.routes.Load().Config)
	return s
}

// System returns the host's name servers, or nil without Deps.ResolvConf.
func (r *Resolver) System() *System { return r.system }

// reload takes over the settings of the recursors that apply. Expired replies are never used, because the caller may
// get a current one elsewhere.
func (s *System) reload(cfg Config) {
	s.r.Reload(Config{File: s.file, Timeout: cfg.Timeout, CacheBytes: cfg.CacheBytes})
}

// hasServers reports whether the file names a server other than this one.
func (s *System) hasServers() bool {
	s.start.Do(s.r.follow)
	return !s.r.routes.Load().foundNoServer()
}

// foundNoServer reports whether Config.File has been read, and has never had a usable server.
func (rt *routes) foundNoServer() bool {
	found := rt.found[rt.File]
	return found.err != nil && len(found.addrs) == 0
}

// Local returns the records of a name that no server may get, such as localhost. ok is false for all other names.
func (s *System) Local(q Question) (records []dns.RR, ok bool) {
	m, _, ok := s.r.Local(q)
	if !ok {
		return nil, false
	}
	return m.Answer, true
}

// Cached returns a reply that needs no wait. Without a server, that is a failure.
func (s *System) Cached(q Question) (Reply, bool) {
	if !s.hasServers() {
		return Reply{err: errNoServer}, true
	}
	return s.r.Cached(q)
}

// Peek is [Resolver.Peek], but it also returns a failure, including the lack of any server. It never reads the file.
func (s *System) Peek(q Question, now time.Time) (reply Reply, ok bool, unchanged func(now time.Time) bool) {
	if s.r.routes.Load().foundNoServer() {
		return Reply{err: errNoServer}, true, func(time.Time) bool { return s.r.routes.Load().foundNoServer() }
	}

	reply, ok, same := s.r.Peek(q, now)
	return reply, ok, func(now time.Time) bool { return same(now) && !s.r.routes.Load().foundNoServer() }
}

// Resolve asks the servers, after Cached has found nothing. The lookup goes on when ctx ends, so that a slow answer
// still reaches the cache.
func (s *System) Resolve(ctx context.Context, q Question) Reply {
	f := s.r.routes.Load().newFlight(q, netip.Addr{})
	if s.r.flights.has(f.key) { // many queries for one slow name must not use up the lookups in the background
		reply, _ := s.r.fly(ctx, f)
		return reply
	}
	return s.r.flyInBackground(ctx, f)
}

// Resolves reports whether a question would get an answer from Local, or go to a server.
func (s *System) Resolves(q Question) bool {
	_, local := s.Local(q)
	return local || s.hasServers()
}

// Explain is [Resolver.Explain]. It returns nil if there is no server.
func (s *System) Explain(q Question) *Explanation {
	if !s.hasServers() {
		return nil
	}

	e := s.r.Explain(q)
	if e != nil {
		e.OfSystem = true
	}
	return e
}
