package httpapi

import (
	"context"
	"net/http"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
)

// DefaultHoldTimeout is how long a request waits for a leader and a quorum when nobody says.
const DefaultHoldTimeout = 10 * time.Second

func (s *Server) hold() time.Duration {
	if s.cfg.HoldTimeout == 0 {
		return DefaultHoldTimeout
	}
	return s.cfg.HoldTimeout
}

// found is the result of a query against one snapshot.
type found struct {
	value any
	mark  state.QueryIndex
	also  state.QueryIndex // a second resource the value depends on; zero: none
	// missing makes the answer a 404 with an empty body.
	missing bool
	// raw is the body as it is, instead of value.
	raw []byte
}

func (f *found) index() uint64 { return max(f.mark.Index, f.also.Index, 1) }

// finder answers a read from a snapshot. It is called again whenever the marks of
// what it found last have changed.
type finder func(*state.Snapshot) (found, error)

// read serves a read of the state: it waits for the freshness the client asks for
// and, with ?index, until the answer's own index has passed it, the wait is over,
// the server closes, or the client has gone. It starts no goroutine.
func (s *Server) read(r *request, find finder) (answer, error) {
	opts, err := r.readOptions()
	if err != nil {
		return answer{}, err
	}
	p := pause{s: s, r: r, most: opts}
	defer p.end()
	a := answer{}
	over := opts.index == 0
	for {
		over = over || s.neverHad(r.Context(), opts.index) // at each wake-up: a client's copy can go back
		mark, err := s.freshenFor(r.Context(), opts)
		if err != nil {
			return a, err
		}
		f, err := s.look(r, find)
		if err != nil {
			return a, err
		}
		if over || f.index() > opts.index {
			return a.found(f, mark), nil
		}
		f.value, f.raw = nil, nil // thousands may wait; let them not hold what they will not send
		a.waited = true
		if over, err = p.wait(f.mark.Changed, f.also.Changed); err != nil {
			return a, err
		}
	}
}

// neverHad reports whether an index is above all that this cluster has had: it is from another cluster, or the servers were
// started from old copies of their data. To wait for it could take for ever. A copy that merely lags is brought up to date first.
func (s *Server) neverHad(ctx context.Context, index uint64) bool {
	if index <= max(s.deps.State.Snapshot().Index, 1) { // 1 is told while there is nothing
		return false
	}
	_, err := s.freshen(ctx, catalog.Consistent)
	return err == nil && index > s.deps.State.Snapshot().Index
}

// found completes an answer.
func (a answer) found(f found, mark readMark) answer {
	mark.index = f.index()
	a.read = &mark
	switch {
	case f.missing:
		a.status = http.StatusNotFound
	case f.raw != nil:
		a.raw, a.kind = f.raw, "application/octet-stream"
	default:
		a.json = f.value
	}
	return a
}

// freshen waits until the local state is as fresh as mode asks. A stale read fails only while there is
// no state: with 500, which clients of Consul send again.
func (s *Server) freshen(ctx context.Context, mode catalog.Consistency) (catalog.Freshness, error) {
	ctx, cancel := context.WithTimeout(ctx, s.hold())
	defer cancel()
	fresh, err := s.deps.Consensus.Read(ctx, mode)
	if err != nil && mode == catalog.Stale {
		return fresh, failf(http.StatusInternalServerError, "%s", err)
	}
	return fresh, err
}

// freshenFor waits for the freshness that a read asks for. With ?cached the agent's
// own copy will do as it is, unless it has not heard of the leader for too long.
func (s *Server) freshenFor(ctx context.Context, opts readOptions) (readMark, error) {
	if opts.cached {
		fresh, err := s.freshen(ctx, catalog.Stale)
		if err == nil && (opts.maxAge < 0 || fresh.LastContact <= opts.maxAge) {
			return readMark{fresh: fresh, mode: catalog.Stale, cached: true}, nil
		}
	}
	fresh, err := s.freshen(ctx, opts.mode)
	return readMark{fresh: fresh, mode: opts.mode}, err
}

// apply commits a command, if the caller may.
func (s *Server) apply(r *request, c command.Command) (command.Result, error) {
	if err := s.permit(r, c); err != nil {
		return command.Result{}, err
	}
	return s.commit(r, c)
}

// permit returns why the caller may not commit a command, or nil.
func (s *Server) permit(r *request, c command.Command) error {
	if r.who.Authorizer == nil {
		return nil
	}
	return s.refused(r, state.Authorize(c, s.deps.State.Snapshot(), r.who.Caller))
}

// commit commits a command that the caller may. The server that applies it asks again, by the rows that it has then.
func (s *Server) commit(r *request, c command.Command) (command.Result, error) {
	ctx, cancel := context.WithTimeout(r.Context(), s.hold())
	defer cancel()
	if r.who.asked {
		ctx = acl.WithSecret(ctx, r.who.secret)
	}
	return s.deps.Consensus.Apply(ctx, c)
}
