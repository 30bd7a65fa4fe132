package rpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
)

// maxBufferedBytes is the size of the largest response that is read completely before it is passed on. If its server
// dies meanwhile, a read can be retried unnoticed, and a write gets an error instead of half a response.
const maxBufferedBytes = 256 << 10

// failover is a RoundTripper that tries a list of servers in order.
type failover struct {
	f        *Forwarder
	dc       string
	servers  func() []string
	hold     time.Duration                      // how long to keep trying once no server is reachable
	first    func() string                      // optional; returns a server to try before the others
	answered func(server string, h http.Header) // optional; gets the header of each response
}

// Bounds of the pause between two rounds. It grows because thousands of requests may wait. A change of leader ends it
// early.
const (
	minRoundPause = 50 * time.Millisecond
	maxRoundPause = time.Second
)

// RoundTrip implements http.RoundTripper.
func (c *failover) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := c.f.bind(req.Context())
	body := &reusableBody{ReadCloser: req.Body} // ReverseProxy closes the body itself
	var until time.Time                         // set at the first failure: a blocking query may have run for long before that
	backoff := wait.Backoff{Min: minRoundPause, Max: maxRoundPause}
	began := time.Now()
	for {
		_, changed := c.f.leader()
		resp, again, err := c.round(ctx, req, body, began)
		if err == nil {
			if c.answered != nil {
				c.answered(resp.Request.URL.Host, resp.Header)
			}
			resp.Body = &cancelOnClose{resp.Body, cancel}
			return resp, nil
		}
		if until.IsZero() {
			until = time.Now().Add(c.hold)
		}
		if left := time.Until(until); !again || left < minRoundPause || !c.f.sleep(ctx, changed, min(backoff.Next(), left)) {
			cancel()
			return nil, err
		}
		c.f.cfg.Metrics.Retried("http")
	}
}

// order returns the servers in the order in which to try them.
func (c *failover) order() []string {
	servers := c.f.rank(c.servers())
	if c.first == nil {
		return servers
	}
	if i := slices.Index(servers, c.first()); i > 0 {
		return withFirst(servers, i)
	}
	return servers
}

// round tries each server once. began is when the first round began. With an error, again reports whether the round may
// be repeated.
func (c *failover) round(ctx context.Context, req *http.Request, body *reusableBody, began time.Time) (_ *http.Response, again bool, err error) {
	policy := retryPolicyOf(req)
	err = errNoServer
	for n, addr := range c.order() {
		if n > 0 {
			c.f.cfg.Metrics.Retried("http")
		}
		var resp *http.Response
		var sent bool
		resp, sent, err = c.try(ctx, withWaitLeft(req, time.Since(began)), addr, body, policy)
		if err == nil {
			return resp, false, nil
		}
		if body.broken.Load() {
			return nil, false, err
		}
		if sent && policy == retryNever { // also if this agent stops, because the server may still apply the write
			return nil, false, fmt.Errorf("%w: %w", command.ErrOutcomeUnknown, err)
		}
		if ctx.Err() != nil {
			return nil, false, err
		}
	}
	return nil, true, err
}

// withWaitLeft takes the time that a blocking query has spent at other servers off its ?wait. Programs set their timeout
// a little above the wait, so they would give up on a query that began anew after its server had stopped.
func withWaitLeft(req *http.Request, spent time.Duration) *http.Request {
	if spent < minRoundPause {
		return req
	}

	params := req.URL.Query()
	asked, err := time.ParseDuration(params.Get("wait"))
	if err != nil || asked <= 0 { // the server applies its default, or refuses the value
		return req
	}

	left := max(asked-spent, time.Millisecond)
	params.Set("wait", left.Round(time.Millisecond).String())
	out := req.Clone(req.Context())
	out.URL.RawQuery = params.Encode()
	return out
}

// try sends the request to one server. sent is false if the server saw none of it. A short response is buffered.
func (c *failover) try(ctx context.Context, req *http.Request, addr string, body *reusableBody, policy retryPolicy) (_ *http.Response, sent bool, _ error) {
	attemptCtx := ctx
	if policy == retryWrite { // a leader on a dead host never answers
		var stop func()
		attemptCtx, stop = c.f.untilDeposed(ctx, addr)
		defer stop()
	}
	var connected atomic.Bool
	out := req.Clone(httptrace.WithClientTrace(attemptCtx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	}))
	out.URL.Host, out.Host = addr, addr
	c.f.setAddressee(out.Header, c.dc, addr)
	out.Body, out.GetBody = nil, nil
	switch {
	case policy == retryWrite:
		out.ContentLength = 0
	case req.Body != nil && req.ContentLength != 0:
		out.Body = body
	}
	resp, err := c.f.conns.forRequests(c.dc).RoundTrip(out)
	switch {
	case err == nil && resp.StatusCode == http.StatusMisdirectedRequest:
		return c.misdirected(resp, addr, out.Body != nil)
	case err == nil && resp.Header.Get(noRouteHeader) != "":
		resp.Body.Close()
		return nil, true, errNoRoute // not the fault of that server
	case err == nil && policy != retryNever && resp.Header.Get(behindHeader) != "":
		resp.Body.Close() // the next server may be up to date
		err = catalog.ErrBehind
	case err == nil:
		err = bufferBody(resp, policy)
	}
	if err == nil && resp.Header.Get(api.ErrorHeader) == string(api.OutcomeUnknown) {
		c.f.balancer.fail(addr) // it has lost the leader; if it is revoked, it would lose the next write too
	}
	deposed := errors.Is(context.Cause(attemptCtx), errDeposed)
	if err != nil && ctx.Err() == nil && !body.broken.Load() && !deposed { // otherwise it is not the server's fault
		c.f.balancer.fail(addr)
	}
	return resp, connected.Load(), err
}

// misdirected returns the result of try for a request that a stranger has refused. The next server can have the request
// unless its body is used up. In that case the caller gets the refusal, with the status of any other outage.
func (c *failover) misdirected(resp *http.Response, addr string, hadBody bool) (_ *http.Response, sent bool, _ error) {
	c.f.balancer.fail(addr)

	if hadBody {
		resp.StatusCode = catalog.Unavailable.HTTPStatus()
		return resp, true, nil
	}
	resp.Body.Close()
	return nil, false, errMisdirected
}

// bufferBody reads a response completely, unless it may be large or a stream.
func bufferBody(resp *http.Response, policy retryPolicy) error {
	short := resp.ContentLength > 0 && resp.ContentLength <= maxBufferedBytes && resp.Request.Method != http.MethodHead
	if !short && policy != retryWrite {
		return nil
	}
	whole, err := io.ReadAll(resp.Body)
	resp.Body.Close() // it has been read
	resp.Body = io.NopCloser(bytes.NewReader(whole))
	return err
}

// reusableBody is a request body that stays open, so that another attempt can send it if the first read nothing.
type reusableBody struct {
	io.ReadCloser
	broken atomic.Bool // reading from the client failed
}

// Read implements io.Reader.
func (b *reusableBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		b.broken.Store(true)
	}
	return n, err
}

// Close does nothing. The body's owner closes it.
func (b *reusableBody) Close() error { return nil }

// cancelOnClose is a response body that releases the request's context when it is closed.
type cancelOnClose struct {
	io.ReadCloser
	cancel context.CancelFunc
}

// Close implements io.Closer.
func (b *cancelOnClose) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}

// A server that cannot reach another datacenter asks a peer, which is a server of its own datacenter. The peer contacts
// only that datacenter, so there is at most one extra hop.
const (
	// viaPeerHeader marks a request that a peer could not deliver to its datacenter.
	viaPeerHeader = "X-Muster-Around"
	// noRouteHeader marks the response of a peer that cannot reach the datacenter either. The request was not served.
	noRouteHeader = "X-Muster-No-Way"
	// passedHeader says where a request was already forwarded; see package httpapi. This value lets the peer forward it
	// again.
	passedHeader, passedToServer = "X-Muster-Passed", "1"
)

var errNoRoute = errors.New("the other server cannot reach that datacenter either")

// remoteTransport delivers a request to another datacenter, through a peer if necessary.
type remoteTransport struct {
	direct *failover
}

// RoundTrip implements http.RoundTripper.
func (p remoteTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	f, dc := p.direct.f, p.direct.dc
	if req.Header.Get(viaPeerHeader) != "" {
		return p.sendDirect(req)
	}
	peers := f.balancer.order(f.otherServers())
	if len(peers) == 0 {
		return p.sendDirect(req)
	}
	tried := f.remoteBreaker.allow(dc)
	if tried {
		resp, err := p.sendDirect(req)
		if err == nil || req.Context().Err() != nil || errors.Is(err, command.ErrOutcomeUnknown) {
			return resp, err
		}
	}
	resp, err := p.sendViaPeer(req, peers)
	if errors.Is(err, errNoRoute) && !tried && hasNoBody(req) { // no peer has a route, and ours may be back
		return p.sendDirect(req)
	}
	return resp, err
}

// sendDirect sends a request to the datacenter's servers, and records whether one was reachable.
func (p remoteTransport) sendDirect(req *http.Request) (*http.Response, error) {
	out := req.Clone(req.Context())
	out.Header.Del(viaPeerHeader)
	resp, err := p.direct.RoundTrip(out)
	if err == nil || req.Context().Err() == nil && !errors.Is(err, command.ErrOutcomeUnknown) { // otherwise it is not the route's fault
		p.direct.f.remoteBreaker.record(p.direct.dc, err == nil)
	}
	return resp, err
}

// sendViaPeer sends a request through the first peer that can reach the datacenter.
func (p remoteTransport) sendViaPeer(req *http.Request, peers []string) (*http.Response, error) {
	ctx, cancel := p.direct.f.bind(req.Context())
	out := req.Clone(ctx)
	out.Header.Set(viaPeerHeader, "1")
	out.Header.Set(passedHeader, passedToServer)
	body := &reusableBody{ReadCloser: req.Body}
	var whole []byte // a short body, kept for the next peer
	switch {
	case hasNoBody(req):
	case req.ContentLength > 0 && req.ContentLength <= command.MaxCommandBytes:
		var err error
		if whole, err = io.ReadAll(req.Body); err != nil {
			cancel()
			return nil, err
		}
	default: // the body is streamed and cannot be sent again
		peers = peers[:1]
	}
	c, policy := &failover{f: p.direct.f}, retryPolicyOf(req)
	err := error(errNoRoute)
	for _, addr := range peers {
		if whole != nil {
			body = &reusableBody{ReadCloser: io.NopCloser(bytes.NewReader(whole))}
		}
		resp, sent, failed := c.try(ctx, out, addr, body, policy)
		if failed == nil {
			resp.Body = &cancelOnClose{resp.Body, cancel}
			return resp, nil
		}
		if ctx.Err() != nil || body.broken.Load() {
			err = failed
			break
		}
		if sent && policy == retryNever && !errors.Is(failed, errNoRoute) {
			err = fmt.Errorf("%w: %w", command.ErrOutcomeUnknown, failed)
			break
		}
	}
	cancel()
	return nil, err
}

func hasNoBody(req *http.Request) bool { return req.Body == nil || req.ContentLength == 0 }

// otherServers returns the other servers of this server's datacenter. On a client it returns nil.
func (f *Forwarder) otherServers() []string {
	if f.cfg.Member == nil {
		return nil
	}
	var out []string
	for _, addr := range f.cfg.Servers() {
		if addr != f.cfg.Address {
			out = append(out, addr)
		}
	}
	return out
}
