package view

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
)

const (
	openTimeout = 2 * time.Second
	// silence is how long an open stream may send nothing: three heartbeats.
	silence = 1500 * time.Millisecond

	firstBackoff = 100 * time.Millisecond // after the immediate first retry
	maxBackoff   = 2 * time.Second
	// stableAfter is how long a stream must last to reset the backoff.
	stableAfter = 2 * time.Second
)

var (
	errSilent = errors.New("the server is silent")
	errOpen   = errors.New("no server opened a feed in time")
)

// ErrTokenRefused is wrapped by the error of Config.Open if a server refuses the agent's token.
var ErrTokenRefused = errors.New("the server refuses this agent's token")

// ErrOldServer ends the feed of a server that lacks [catalog.MinLevel]. Config.Open may wrap it too.
var ErrOldServer = errors.New("the server runs a release that is too old for this agent")

// ErrBetterServer is the read error of a feed that was ended because another server is known to be current. The view
// then opens the next feed without a pause.
var ErrBetterServer = errors.New("switching to a server that is current")

// TokenAdvice says what to do about [ErrTokenRefused].
const TokenAdvice = "set acl.tokens.agent to a token with node:write on this node, such as one from " +
	"`muster acl token create -node-identity NODE:DATACENTER`"

// follow opens one feed after another until ctx ends.
func (v *View) follow(ctx context.Context) {
	backoff, immediate := wait.Backoff{Min: firstBackoff, Max: maxBackoff}, true
	s := &stream{view: v, staleTimeout: baseStaleTimeout, resync: fieldLevelOf(v) == unknownFields}
	for ctx.Err() == nil {
		began := time.Now()
		err := s.run(ctx)
		v.disconnected()
		if ctx.Err() != nil {
			return
		}
		s.ended(err)
		if time.Since(began) >= stableAfter || (s.resumed && s.resync) || errors.Is(err, ErrBetterServer) {
			// The feed worked for a while, or the next one will: it asks for a snapshot, or goes to a server that is current.
			backoff.Reset()
			immediate = true
		}
		if !immediate && wait.Sleep(ctx, backoff.Next()) != nil {
			return
		}
		immediate = false
	}
}

// open opens a feed whose reads fail when ctx ends or the server is silent. The caller must call end.
func (v *View) open(ctx context.Context, since uint64, copied bool) (r *watchedReader, server string, end func(), err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	late := time.AfterFunc(openTimeout, func() { cancel(errOpen) })
	body, err := v.cfg.Open(ctx, since, copied)
	late.Stop()
	if cause := context.Cause(ctx); cause != nil {
		err = errors.Join(cause, err)
		if body != nil {
			err = errors.Join(err, body.Close())
		}
	}
	if err != nil {
		cancel(err)
		return nil, "", nil, err
	}
	if named, ok := body.(interface{ Server() string }); ok {
		server = named.Server()
	}
	r = &watchedReader{body: body, received: v.cfg.Metrics.Received, ack: func() {}}
	if a, ok := body.(interface{ Answer() }); ok {
		r.ack = a.Answer
	}
	r.close = sync.OnceFunc(func() { _ = body.Close() }) // only read errors matter
	r.timer = time.AfterFunc(silence, func() {
		r.silent.Store(true)
		cancel(errSilent)
		r.close()
	})
	r.timer.Stop()
	stop := context.AfterFunc(ctx, r.close)
	return r, server, func() {
		stop()
		r.timer.Stop()
		cancel(context.Canceled)
		r.close()
	}, nil
}

// watchedReader closes a silent stream. The time between reads does not count.
type watchedReader struct {
	body     io.ReadCloser
	close    func()
	timer    *time.Timer
	silent   atomic.Bool
	received func(int)
	ack      func() // acknowledges a heartbeat
}

func (r *watchedReader) Read(b []byte) (int, error) {
	r.timer.Reset(silence)
	n, err := r.body.Read(b)
	r.timer.Stop()
	r.received(n)
	if err != nil && r.silent.Load() {
		err = errSilent
	}
	return n, err
}

// Write replies to the server, if the stream allows it.
func (r *watchedReader) Write(b []byte) (int, error) {
	w, ok := r.body.(io.Writer)
	if !ok {
		return 0, errors.ErrUnsupported
	}
	defer time.AfterFunc(writeTimeout, r.close).Stop()
	return w.Write(b)
}

// outageLogDelay is how long all feeds may fail before a warning is logged. Switching servers takes less.
const outageLogDelay = 5 * time.Second

// outage is a period without a working feed.
type outage struct {
	server string // the server followed before; "" if none
	since  time.Time
	err    error // why that feed ended
	logged bool
	// refusalLogged is apart from logged, because a refusal often follows a restart of the servers. The first line then
	// blames the network, and the outage outlasts that cause.
	refusalLogged bool
}

// ended records why a feed ended. If the copy cannot continue, the next feed asks for a snapshot.
func (s *stream) ended(err error) {
	s.view.setFeedError(err)
	log := s.view.cfg.Logger
	if s.outage == nil {
		s.outage = &outage{server: s.server, since: time.Now(), err: err}
	}

	lasts := time.Since(s.outage.since) >= outageLogDelay
	switch {
	case errors.Is(err, errNewerSource):
		s.resync = true
		log.Info("catalog is fetched again after an upgrade", "server", s.server)
	case errors.Is(err, errInvalid), errors.Is(err, errResync):
		s.resync = true
		log.Warn("catalog must be fetched again", "server", s.server, "error", err)
	case lasts && errors.Is(err, ErrTokenRefused) && !s.outage.refusalLogged:
		s.outage.logged = true
		s.outage.refusalLogged = true
		log.Error("servers refuse this agent's token, so its DNS gets no catalog updates", "error", err, "next", TokenAdvice)
	case errors.Is(err, ErrOldServer) && !s.outage.refusalLogged:
		s.outage.logged = true
		s.outage.refusalLogged = true
		log.Error("servers are too old for this agent, so its DNS gets no catalog updates", "error", err, "next", catalog.TooOldRemedy)
	case lasts && !s.outage.logged:
		s.outage.logged = true
		log.Warn("no server sends catalog updates", "server_before", s.outage.server, "since", s.outage.since, "error", err)
	default:
		log.Debug("catalog updates ended", "server", s.server, "error", err)
	}
}

// markWorking records that a feed works, and logs the end of an outage. A process's first feed is not logged here.
func (s *stream) markWorking() {
	s.view.setFeedError(nil)
	was := s.outage
	if s.outage = nil; was == nil || was.server == "" && !was.logged {
		return
	}
	s.view.cfg.Logger.Info("catalog updates continue", "server", s.server, "server_before", was.server,
		"gap", time.Since(was.since).Round(time.Millisecond), "index", s.at, "why", was.err)
}

// setFeedError records why no feed works, or nil.
func (v *View) setFeedError(err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.sync.status.Trouble = err
}
