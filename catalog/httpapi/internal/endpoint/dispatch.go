// Package endpoint is the framework that all HTTP handlers share: routes, requests, responses, permissions, blocking
// reads and forwarding.
//
// A Dispatcher takes each request through these steps, in this order:
//
//  1. Find the route's method and parse the query string.
//  2. Forward the request if another agent must serve it (see Placement).
//  3. Resolve the token and check the Permission that the route declares.
//  4. Read the body, with limits on size and time. A large one first waits for room.
//  5. Call the Handler, and send its Response or error.
//
// Handlers reach the catalog through their Request. Request.Read shows only what the caller may read, and
// Request.Apply authorizes each command. A request that blocks or streams is authorized again whenever tokens or
// policies change.
package endpoint

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/admission"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/httpapi/convert"
	"muster/catalog/pkg/decode"
	"muster/catalog/state"
)

const (
	// BodyTimeout limits the time to receive a request body.
	BodyTimeout = 30 * time.Second
	// WriteTimeout limits the time to send a response, counted from its first byte.
	WriteTimeout = 60 * time.Second
	// DefaultHoldTimeout is how long a request waits for a leader and a quorum by default.
	DefaultHoldTimeout = 10 * time.Second
)

// State is the agent's copy of the catalog.
type State interface {
	Snapshot() *state.Snapshot
	Changes() *state.ChangeLog
}

// Consensus commits writes and waits for reads to be fresh. Its methods are safe for concurrent use, and its errors
// carry catalog codes.
type Consensus interface {
	// Apply commits a command. If ctx ends first, the outcome is unknown.
	Apply(ctx context.Context, c command.Command) (command.Result, error)
	// Read returns once the local state is as fresh as the mode requires.
	Read(ctx context.Context, mode catalog.Consistency) (catalog.Freshness, error)
}

// A Dispatcher serves requests for routes. Its fields must not change while it serves.
type Dispatcher struct {
	Datacenter    string
	Node          string
	ControlSocket string        // path of the socket on which requests need no token; empty: none
	TranslateWAN  bool          // ask other datacenters for their WAN addresses
	HoldTimeout   time.Duration // longest wait for a leader and a quorum; 0: DefaultHoldTimeout

	State     State
	Consensus Consensus
	Cluster   Cluster
	ACL       *ACL // nil: ACLs are disabled
	Admission *admission.Control
	Log       *slog.Logger
	Closing   context.Context // ends when blocking queries and streams must end

	// ClockCorrection returns what to add to this machine's time to get that of most servers. It may be nil.
	ClockCorrection func() time.Duration

	shapes decode.Shapes // caches the layout of the types that bodies decode into
	lists  sharedLists
	feed   feedWatch
}

// Serve answers a request for a route. It reports whether the request blocked or streamed. sent returns the status and
// the size of the response.
func (d *Dispatcher) Serve(w http.ResponseWriter, r *http.Request, rt *Route, args map[string]string, sent func() (status, bytes int)) (blocked bool) {
	r = rt.withDefaults(r)
	m, err := rt.method(r.Method)
	var req *Request
	if err == nil {
		req, err = d.newRequest(w, r, args)
	}
	if err != nil {
		d.Reject(w, r, err)
		return false
	}
	var who admission.Caller
	defer func() {
		status, bytes := sent()
		req.end(who, isRefusal(status, w.Header()), bytes)
	}()
	res, err := d.dispatch(w, req, rt, m)
	who = req.countedCaller() // now, because the token may be gone when a long response ends
	switch {
	case err != nil:
		d.Reject(w, r, err)
	case res.Handler != nil:
		res.Handler.ServeHTTP(w, r)
	default:
		req.send(w, &res, acceptsGzip(r))
	}
	return res.Blocked
}

// dispatch returns the response of the route's handler, or one that forwards the request.
func (d *Dispatcher) dispatch(w http.ResponseWriter, req *Request, rt *Route, m Method) (Response, error) {
	if err := rejectScopes(req); err != nil {
		return Response{}, err
	}
	req.cached = req.wantsCached(rt.Placement)
	req.route, req.placement, req.permission = rt.Template, rt.Placement, m.Permission
	if d.ACL != nil {
		d.chooseRules(req, rt, m)
	}
	if req.usesDefaultToken() { // before forwarding, because the next agent gets that token like any other
		w.Header().Set(api.DefaultTokenHeader, "true")
	}
	res, forwarded, err := req.Forward(rt.Placement, req.Query.Get("dc"))
	if forwarded || err != nil {
		return res, err
	}
	if err := d.authenticate(req); err != nil {
		if rt.Placement != Local {
			res, err = d.forwardIfBehind(req, res, err)
		}
		return res, err
	}
	if rt.Placement != Local && req.isRead() && m.Permission.kind == perObject {
		if err := d.Admission.Rates.Read(req.Context(), req.caller()); err != nil {
			return Response{}, err
		}
	}
	if !rt.StreamsBody {
		if req.Body, err = req.readBody(w); err != nil {
			return Response{}, err
		}
	}
	defer req.ReleaseDecoded() // before the response, which a slow client may never read
	res, err = m.Handler(req)
	if err == nil && !res.forwarded {
		d.logChange(req)
	}
	if req.auth.enforced && res.Blocked && res.Handler != nil && !res.forwarded && req.isRead() {
		res.Handler = whileAuthorized(req, res.Handler)
	}
	if wantsWANAddresses(req) {
		convert.UseWANAddresses(res.JSON)
	}
	return d.forwardIfBehind(req, res, err)
}

// Reject answers a request with an error. If the client has disconnected, that is reported as the cause instead.
func (d *Dispatcher) Reject(w http.ResponseWriter, r *http.Request, err error) {
	if r.Context().Err() != nil && !mayEndRead(err) {
		err = ErrClientGone
	}
	d.SendError(w, err)
}

// SendError sends an error as one line of plain text. Internal errors are logged, and the client gets no details.
func (d *Dispatcher) SendError(w http.ResponseWriter, err error) {
	var res Response
	var text string
	withStatus, hasStatus := errors.AsType[*statusError](err)
	switch {
	case hasStatus:
		res.Status, text = withStatus.status, withStatus.text
		if withStatus.allow != "" {
			res.Header = http.Header{"Allow": {withStatus.allow}}
		}
	case catalog.CodeOf(err) == catalog.Internal:
		d.Log.Error("http request failed", "error", err)
		res.Status, text = http.StatusInternalServerError, InternalErrorText
	default:
		res.Status, text = catalog.CodeOf(err).HTTPStatus(), errorText(err)
		switch {
		case catalog.CodeOf(err) == catalog.Busy:
			res.Header = http.Header{"Retry-After": {"1"}}
		case errors.Is(err, errTokenUnchecked):
			res.Header = http.Header{api.ErrorHeader: {string(api.TokenUnchecked)}}
		case errors.Is(err, command.ErrOutcomeUnknown):
			res.Header = http.Header{api.ErrorHeader: {string(api.OutcomeUnknown)}}
		}
	}
	d.setDefaultPolicyHeader(w.Header())
	res.write(w, []byte(text), PlainText, false)
}

// errorText returns the text that clients get. The Terraform and OpenTofu backends split a large state only if the
// text contains "too large".
func errorText(err error) string {
	text := OneLine(err.Error())
	if catalog.CodeOf(err) == catalog.TooLarge && !strings.Contains(text, "too large") {
		text = "too large: " + text
	}
	return text
}

// SetDeadlines gives a request new deadlines, because those of the connection's last request may have passed. A body
// that no handler reads needs one too: net/http drains it before the next request.
func SetDeadlines(w http.ResponseWriter, r *http.Request) {
	control, now := http.NewResponseController(w), time.Now()
	_ = control.SetWriteDeadline(now.Add(BodyTimeout + WriteTimeout))
	if r.ContentLength != 0 {
		_ = control.SetReadDeadline(now.Add(BodyTimeout))
	}
}

// OverUnixSocket reports whether a request arrived on a unix socket.
func OverUnixSocket(r *http.Request) bool {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return local != nil && local.Network() == "unix"
}

// OverControlSocket reports whether a request arrived on the control socket, which only the agent's user and root can
// open.
func (d *Dispatcher) OverControlSocket(r *http.Request) bool {
	return d.ControlSocket != "" && OverUnixSocket(r) && r.Context().Value(http.LocalAddrContextKey).(net.Addr).String() == d.ControlSocket
}

func (d *Dispatcher) holdTimeout() time.Duration { return cmp.Or(d.HoldTimeout, DefaultHoldTimeout) }

// OverControlSocket is [Dispatcher.OverControlSocket] for a handler.
func (r *Request) OverControlSocket() bool { return r.d.OverControlSocket(r.Request) }

// untilClosing returns a context that also ends when the server closes. The caller must call release.
func (d *Dispatcher) untilClosing(ctx context.Context) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(d.Closing, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}
