package endpoint

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
)

const (
	// defaultWait is how long a blocking query waits without ?wait.
	defaultWait = 5 * time.Minute
	// maxWait caps ?wait, as in Consul.
	maxWait = 10 * time.Minute
	// jitterFraction limits the added jitter to wait/jitterFraction. Jitter keeps waiters from returning together.
	jitterFraction = 16
)

// ReadOptions are the parameters that every read of the state accepts.
type ReadOptions struct {
	Mode catalog.Consistency

	// index is the index of the client's last result. The read blocks until its own index is greater. 0 does not block.
	index uint64
	wait  time.Duration
	// cached allows a result from the local copy if it was current at most maxAge ago. A negative maxAge means any age.
	cached bool
	maxAge time.Duration
}

// Index returns the index of the client's last result, or 0.
func (o ReadOptions) Index() uint64 { return o.index }

// ReadOptions parses ?stale, ?consistent, ?cached, ?index and ?wait.
func (r *Request) ReadOptions() (ReadOptions, error) {
	o := ReadOptions{wait: defaultWait}
	switch stale, consistent := r.Has("stale"), r.Has("consistent"); {
	case stale && consistent:
		return o, catalog.Errorf(catalog.Invalid, "stale and consistent cannot be combined")
	case r.cached && consistent:
		return o, catalog.Errorf(catalog.Invalid, "cached and consistent cannot be combined")
	case stale:
		o.Mode = catalog.Stale
	case consistent:
		o.Mode = catalog.Consistent
	}
	if o.cached = r.cached; o.cached {
		o.maxAge = maxAge(r.Header)
	}
	if r.Query.Get("index") != "" { // scripts send an empty index with their first request
		var err error
		if o.index, err = r.Uint("index"); err != nil {
			return o, err
		}
	}
	if text := r.Query.Get("wait"); text != "" {
		d, err := time.ParseDuration(text)
		if err != nil || d < 0 {
			return o, catalog.Errorf(catalog.Invalid, "wait: invalid duration %.40q, write it as \"10s\"", text)
		}
		if d > 0 {
			o.wait = min(d, maxWait)
		}
	}
	return o, nil
}

// maxAge parses max-age in Cache-Control (RFC 9111 section 5.2.1.1). As in Consul, must-revalidate means 0. The result
// is negative if neither is present.
func maxAge(h http.Header) time.Duration {
	age := time.Duration(-1)
	for item := range strings.SplitSeq(strings.Join(h.Values("Cache-Control"), ","), ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(item), "=")
		seconds, err := strconv.ParseUint(value, 10, 31)
		switch {
		case strings.EqualFold(name, "must-revalidate"):
			return 0
		case strings.EqualFold(name, "max-age") && err == nil:
			age = time.Duration(seconds) * time.Second
		}
	}
	return age
}

func (o ReadOptions) jitteredWait() time.Duration { return o.wait + rand.N(o.wait/jitterFraction+1) }

// A Result is what a query finds in one snapshot.
type Result struct {
	Value     any
	Index     state.QueryIndex // index and change channel of the resource that Value depends on
	AlsoIndex state.QueryIndex // the same for a second resource; zero: none
	Missing   bool             // answer 404 with an empty body
	Raw       []byte           // if not nil, sent as it is instead of Value
	// Bytes is about the size of Value's JSON, if it is a slice that shares its memory with the state. See [Request.ReadList].
	Bytes int

	answer *answer // instead of Value
}

func (res *Result) maxIndex() uint64 { return max(res.Index.Index, res.AlsoIndex.Index, 1) }

// A QueryFunc answers a read from a snapshot. It is called again whenever a resource of its last result changes.
type QueryFunc func(*state.Snapshot) (Result, error)

// Read serves a read of the state. It first waits for the freshness that the client asks for. With ?index it then
// blocks until the result's index is greater or ?wait passes. It fails if the agent stops or the client disconnects
// meanwhile. It starts no goroutine.
func (r *Request) Read(query QueryFunc) (Response, error) {
	return r.read(func(uint64) (Result, error) { return r.RunQuery(query) })
}

// A finder returns the present result of a read. It may leave the content out unless the index is above after.
type finder func(after uint64) (Result, error)

func (r *Request) read(find finder) (Response, error) {
	opts, err := r.ReadOptions()
	if err != nil {
		return Response{}, err
	}
	waiter := r.NewWaiter(opts)
	defer waiter.Stop()
	res := Response{}
	done := opts.index == 0
	var meta QueryMeta
	for {
		done = done || r.d.isForeignIndex(r.Context(), opts.index) // at each wake-up, because a client agent's copy can go back
		// A change that wakes a default read is newer than the state that the leader has confirmed for it.
		confirmed := res.Blocked && !done && meta.Mode == catalog.Default && r.d.keepsUp(r.Context())
		if !confirmed {
			if meta, err = r.d.waitFreshFor(r.Context(), opts); err != nil {
				return res, err
			}
		}
		if done {
			opts.index = 0
		}
		result, err := find(opts.index)
		if err != nil {
			return res, err
		}
		if result.answer != nil || result.maxIndex() > opts.index {
			return res.withResult(result, meta), nil
		}
		result.Value, result.Raw = nil, nil // thousands of requests may wait, so do not hold data that will not be sent
		res.Blocked = true
		if done, err = waiter.Wait(result.Index.Changed, result.AlsoIndex.Changed); err != nil {
			return res, err
		}
	}
}

// maxLag is a little more than the time between two heartbeats of a client's feed.
const maxLag = 750 * time.Millisecond

// keepsUp reports whether the local state follows a leader, and has had all its writes a moment ago.
func (d *Dispatcher) keepsUp(ctx context.Context) bool {
	fresh, err := d.Consensus.Read(ctx, catalog.Stale)
	return err == nil && fresh.KnownLeader && fresh.LastContact < maxLag
}

func (res Response) withResult(result Result, meta QueryMeta) Response {
	meta.Index = result.maxIndex()
	res.Meta = &meta
	switch {
	case result.Missing:
		res.Status = http.StatusNotFound
	case result.answer != nil:
		res.answer = result.answer
	case result.Raw != nil:
		res.Raw, res.ContentType = result.Raw, "application/octet-stream"
	default:
		res.JSON = result.Value
	}
	return res
}

// isForeignIndex reports whether an index is greater than any that this cluster has reached. It then comes from another
// cluster, or the servers were started from old data, and waiting for it could take forever. A copy that merely lags
// catches up first.
func (d *Dispatcher) isForeignIndex(ctx context.Context, index uint64) bool {
	if index <= max(d.State.Snapshot().Index, 1) { // an empty state reports index 1
		return false
	}
	_, err := d.waitFresh(ctx, catalog.Consistent)
	return err == nil && index > d.State.Snapshot().Index
}

// WaitFresh waits until the local state is as fresh as the mode requires.
func (r *Request) WaitFresh(mode catalog.Consistency) (catalog.Freshness, error) {
	return r.d.waitFresh(r.Context(), mode)
}

func (d *Dispatcher) waitFresh(ctx context.Context, mode catalog.Consistency) (catalog.Freshness, error) {
	ctx, cancel := context.WithTimeout(ctx, d.holdTimeout())
	defer cancel()
	fresh, err := d.Consensus.Read(ctx, mode)
	if err != nil && mode == catalog.Stale {
		// A stale read fails only while there is no state. Consul's clients retry a 500.
		return fresh, Errorf(http.StatusInternalServerError, "%s", err)
	}
	return fresh, err
}

// waitFreshFor is like waitFresh, but with ?cached it accepts the local copy if its last contact with the leader is
// recent enough.
func (d *Dispatcher) waitFreshFor(ctx context.Context, opts ReadOptions) (QueryMeta, error) {
	if opts.cached {
		fresh, err := d.waitFresh(ctx, catalog.Stale)
		if err == nil && (opts.maxAge < 0 || fresh.LastContact <= opts.maxAge) {
			return QueryMeta{Freshness: fresh, Mode: catalog.Stale, cached: true}, nil
		}
	}
	fresh, err := d.waitFresh(ctx, opts.Mode)
	return QueryMeta{Freshness: fresh, Mode: opts.Mode}, err
}

// catchUpTimeout limits the wait of CatchUp.
const catchUpTimeout = time.Second

// CatchUp waits briefly until the local state has all committed writes, unless the request has ?stale. It is for reads
// that must work without a leader, and whose response says how current it is. It may return with a state that is
// still old, so a handler whose change depends on the state calls [Request.FreshSnapshot] instead.
func (r *Request) CatchUp() {
	if !r.Has("stale") {
		ctx, cancel := context.WithTimeout(r.Context(), catchUpTimeout)
		defer cancel()
		_, _ = r.d.Consensus.Read(ctx, catalog.Default)
	}
}

// FreshSnapshot is like UnfilteredSnapshot, but first waits until the local state has all earlier writes. Use it
// when the state decides what a request changes. Call it before the change, because its error says that nothing was
// written.
//
// A follower that has just restarted, or whose disk hangs, can lack writes that the other servers have acknowledged.
// If it looked for the DNS records to delete in its own state, it would find none and report success, while the
// records stayed in DNS. On such a server the error wraps [catalog.ErrBehind], and if the handler returns that error,
// another server serves the request.
func (r *Request) FreshSnapshot() (*state.Snapshot, error) {
	if _, err := r.WaitFresh(catalog.Default); err != nil {
		return nil, catalog.Errorf(catalog.Unavailable, "%w: %w", command.ErrNothingWritten, err)
	}
	return r.UnfilteredSnapshot(), nil
}

// UnfilteredSnapshot returns the whole state, regardless of the caller's permissions.
func (r *Request) UnfilteredSnapshot() *state.Snapshot { return r.d.State.Snapshot() }

// VisibleSnapshot returns the state as the caller may see it. Only PerObject routes filter it; on other routes the
// route's permission covers all of it.
func (r *Request) VisibleSnapshot() (*state.Snapshot, error) {
	snap := r.d.State.Snapshot()
	if r.FollowACLMode(); !r.auth.enforced {
		return snap, nil
	}
	if err := r.Reauthenticate(snap.ACL()); err != nil || r.permission.kind != perObject {
		return snap, err
	}
	return snap.As(r.auth.caller), nil
}

// RunQuery runs a query once against the visible snapshot. It does not wait.
func (r *Request) RunQuery(query QueryFunc) (Result, error) {
	snap, err := r.VisibleSnapshot()
	if err != nil {
		return Result{}, err
	}
	r.Filtered = false
	result, err := query(snap)
	if r.auth.caller.Authorizer == nil {
		return result, err
	}
	if _, denied := errors.AsType[*acl.PermissionError](err); denied {
		if err := r.Enforce(err); err != nil {
			return Result{}, err
		}
		return r.runUnfiltered(query)
	}
	if r.Filtered = r.Filtered || snap.Omitted(); r.Filtered && r.WaiveFiltering() {
		return r.runUnfiltered(query)
	}
	return result, err
}

// runUnfiltered runs a query without permissions, for report-only mode.
func (r *Request) runUnfiltered(query QueryFunc) (Result, error) {
	caller := r.auth.caller
	r.auth.caller, r.Filtered = acl.Caller{}, false
	defer func() { r.auth.caller = caller }()
	return query(r.d.State.Snapshot())
}

// A Waiter blocks a query until something changes. Its timeout starts at the first Wait.
type Waiter struct {
	r     *Request
	opts  ReadOptions
	timer *time.Timer
}

// NewWaiter returns a Waiter. The caller must stop it.
func (r *Request) NewWaiter(opts ReadOptions) Waiter { return Waiter{r: r, opts: opts} }

// errStopping ends the queries that wait while the agent stops.
//
// A result would tell the program that its agent works. Fabio, for example, follows each result of its query for checks
// with a read of each service. The agent would refuse those connections, and Fabio takes a failed read for a service
// without instances. It would then have no routes until its next query returns, five minutes later. After an error it
// keeps its routes and asks again.
var errStopping = catalog.Errorf(catalog.Unavailable, "the agent is stopping")

// Wait blocks until one of the channels is closed; either may be nil. done means that the next result is final: the
// timeout has passed, or the caller's permissions have changed. Wait fails if the agent stops, or if the client
// disconnects or loses the route's permission.
func (w *Waiter) Wait(changed, alsoChanged <-chan struct{}) (done bool, err error) {
	r := w.r
	if w.timer == nil {
		timeout := w.opts.jitteredWait()
		w.timer, r.waitEnd = time.NewTimer(timeout), time.Now().Add(timeout)
		r.ClearWriteDeadline()
	}
	token := tokenWatch{r: r}
	defer token.stop()
	var feedLost <-chan struct{}
	if r.needsFeed {
		var stop func()
		feedLost, stop = r.d.feed.watch(r.d.Cluster.Following)
		defer stop()
	}
	for {
		before := r.auth.caller.Authorizer
		if err = token.recheck(); err != nil || r.auth.caller.Authorizer != before {
			return true, err
		}
		select {
		case <-token.changed:
			continue
		case <-token.expired():
			continue
		case <-changed:
		case <-alsoChanged:
		case <-feedLost:
			err = catalog.Errorf(catalog.Unavailable, "%w", catalog.ErrBehind)
		case <-w.timer.C:
			done = true
		case <-r.d.Closing.Done():
		case <-r.Context().Done():
			err = ErrClientGone
		}

		if r.d.Closing.Err() != nil { // also if a change or the timeout came at the same time
			return false, errStopping
		}
		return done, err
	}
}

// Stop releases the Waiter's timer.
func (w *Waiter) Stop() {
	if w.timer != nil {
		w.timer.Stop()
	}
}

// Apply authorizes a command and commits it.
func (r *Request) Apply(c command.Command) (command.Result, error) {
	if err := r.AuthorizeCommand(c); err != nil {
		return command.Result{}, err
	}
	return r.ApplyAuthorized(c)
}

// ApplyAndReply is like Apply, and answers with the command's outcome: true or false.
func (r *Request) ApplyAndReply(c command.Command) (Response, error) {
	result, err := r.Apply(c)
	if err != nil {
		return Response{}, err
	}
	return JSON(result.OK), nil
}

// AuthorizeCommand returns an error if the caller may not commit the command.
func (r *Request) AuthorizeCommand(c command.Command) error {
	if r.auth.caller.Authorizer == nil {
		return nil
	}
	return r.Enforce(state.Authorize(c, r.d.State.Snapshot(), r.auth.caller))
}

// ApplyAuthorized commits a command that has passed AuthorizeCommand. The server that applies it authorizes it again,
// against its own rows.
func (r *Request) ApplyAuthorized(c command.Command) (command.Result, error) {
	ctx, cancel := r.WithHoldTimeout()
	defer cancel()
	if r.auth.enforced {
		ctx = acl.WithSecret(ctx, r.auth.secret)
	}
	r.recorded = true
	return r.d.Consensus.Apply(ctx, c)
}

// ApplyAsAgent commits a command of this agent's own, which the request has only prompted.
func (r *Request) ApplyAsAgent(ctx context.Context, c command.Command) error {
	ctx, cancel := context.WithTimeout(command.WithAuthor(ctx, &command.Author{Agent: r.d.Node}), r.d.holdTimeout())
	defer cancel()
	_, err := r.d.Consensus.Apply(ctx, c)
	return err
}
