package rpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// maxHeldBytes is the largest answer that is read to its end before it is passed on,
// so that a server may die in the midst of it and nobody notices.
const maxHeldBytes = 256 << 10

// carrier brings a request to the first of some servers that serves it.
type carrier struct {
	f       *Forwarder
	dc      string
	servers func() []string
	hold    time.Duration // how long it waits for a server to come in reach, once none is
}

// Bounds of the pause between two rounds. Thousands of requests may wait; a change of leader ends it.
const (
	minRoundPause = 50 * time.Millisecond
	maxRoundPause = time.Second
)

// RoundTrip implements http.RoundTripper.
func (c *carrier) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := c.f.bind(req.Context())
	body := &keptBody{ReadCloser: req.Body} // ReverseProxy closes the body itself
	var until time.Time                     // a blocking query may have waited for long before its server goes
	for pause := minRoundPause; ; pause = min(2*pause, maxRoundPause) {
		_, changed := c.f.leader()
		resp, again, err := c.round(ctx, req, body)
		if err == nil {
			resp.Body = &boundBody{resp.Body, cancel}
			return resp, nil
		}
		if until.IsZero() {
			until = time.Now().Add(c.hold)
		}
		if left := time.Until(until); !again || left <= 0 || !c.f.rest(ctx, changed, min(pause, left)) {
			cancel()
			return nil, err
		}
		c.f.cfg.Metrics.Retried("http")
	}
}

// round asks one server after the other. again tells, with an error, that the whole round may be repeated.
func (c *carrier) round(ctx context.Context, req *http.Request, body *keptBody) (_ *http.Response, again bool, err error) {
	may := idempotent(req)
	err = errNoServer
	for n, addr := range c.f.spread.order(c.servers()) {
		if n > 0 {
			c.f.cfg.Metrics.Retried("http")
		}
		var resp *http.Response
		var sent bool
		resp, sent, err = c.try(ctx, req, addr, body, may)
		if err == nil {
			return resp, false, nil
		}
		if ctx.Err() != nil || body.broken.Load() {
			return nil, false, err
		}
		if sent && may == repeatNever {
			return nil, false, fmt.Errorf("%w: %w", command.ErrOutcomeUnknown, err)
		}
	}
	return nil, true, err
}

// try asks one server. sent is false when the server has seen nothing of the request. The answer to a request that
// may be repeated is read to its end if it is short, so that the server may die while it sends it.
func (c *carrier) try(ctx context.Context, req *http.Request, addr string, body *keptBody, may repeats) (_ *http.Response, sent bool, _ error) {
	within := ctx
	if may == repeatWrite { // a leader whose machine is gone never answers
		var stop func()
		within, stop = c.f.untilDeposed(ctx, addr)
		defer stop()
	}
	var connected atomic.Bool
	out := req.Clone(httptrace.WithClientTrace(within, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	}))
	out.URL.Host, out.Host = addr, addr
	out.Body, out.GetBody = nil, nil
	switch {
	case may == repeatWrite:
		out.ContentLength = 0
	case req.Body != nil && req.ContentLength != 0:
		out.Body = body
	}
	resp, err := c.f.links.to(c.dc).RoundTrip(out)
	switch {
	case err == nil && resp.Header.Get(noWayHeader) != "":
		resp.Body.Close()
		return nil, true, errNoWay // which is no fault of the server that says so
	case err == nil && may != repeatNever && resp.Header.Get(behindHeader) != "":
		resp.Body.Close() // the next server may be current
		err = catalog.ErrBehind
	case err == nil && may != repeatNever:
		err = holdBody(resp, may)
	}
	deposed := errors.Is(context.Cause(within), errDeposed)
	if err != nil && ctx.Err() == nil && !body.broken.Load() && !deposed { // else the server is not to blame
		c.f.spread.fail(addr)
	}
	return resp, connected.Load(), err
}

// holdBody reads an answer to its end, unless that may be far.
func holdBody(resp *http.Response, may repeats) error {
	short := resp.ContentLength > 0 && resp.ContentLength <= maxHeldBytes && resp.Request.Method != http.MethodHead
	if !short && may != repeatWrite {
		return nil
	}
	whole, err := io.ReadAll(resp.Body)
	resp.Body.Close() // it has been read
	resp.Body = io.NopCloser(bytes.NewReader(whole))
	return err
}

// keptBody is a request's body that is still there for a second attempt if the first did not touch it.
type keptBody struct {
	io.ReadCloser
	broken atomic.Bool // the client did not send all of it
}

// Read implements io.Reader.
func (b *keptBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		b.broken.Store(true)
	}
	return n, err
}

// Close leaves the body to its owner.
func (b *keptBody) Close() error { return nil }

// boundBody frees what a request holds with its answer.
type boundBody struct {
	io.ReadCloser
	free context.CancelFunc
}

// Close implements io.Closer.
func (b *boundBody) Close() error {
	defer b.free()
	return b.ReadCloser.Close()
}
