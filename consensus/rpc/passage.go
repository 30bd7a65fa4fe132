package rpc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"

	"muster/catalog/command"
)

// A server that has lost its way to another datacenter asks a neighbour, a server of its own datacenter, which then
// asks nobody but that datacenter: there is one hop at most. Servers of 46c727c do not know these headers. They
// serve such a request as any other, and ask no neighbour either.
const (
	// aroundHeader is in a request that a neighbour could not bring to its datacenter.
	aroundHeader = "X-Muster-Around"
	// noWayHeader is in the answer of a neighbour that has no way either. The request has not been served.
	noWayHeader = "X-Muster-No-Way"
	// passedHeader says whom a request was passed to; see httpapi. A neighbour must be allowed to pass it on.
	passedHeader, passedToServer = "X-Muster-Passed", "1"
)

var errNoWay = errors.New("the neighbour has no way to that datacenter")

// passage brings a request to another datacenter, if need be through a neighbour.
type passage struct {
	direct *carrier
}

// RoundTrip implements http.RoundTripper.
func (p passage) RoundTrip(req *http.Request) (*http.Response, error) {
	f, dc := p.direct.f, p.direct.dc
	if req.Header.Get(aroundHeader) != "" {
		return p.straight(req)
	}
	neighbours := f.spread.order(f.neighbours())
	if len(neighbours) == 0 {
		return p.straight(req)
	}
	tried := f.ways.direct(dc)
	if tried {
		resp, err := p.straight(req)
		if err == nil || req.Context().Err() != nil || errors.Is(err, command.ErrOutcomeUnknown) {
			return resp, err
		}
	}
	resp, err := p.around(req, neighbours)
	if errors.Is(err, errNoWay) && !tried && unread(req) { // nobody has one; ours may be back
		return p.straight(req)
	}
	return resp, err
}

// straight asks the datacenter's servers, and remembers whether one was in reach.
func (p passage) straight(req *http.Request) (*http.Response, error) {
	out := req.Clone(req.Context())
	out.Header.Del(aroundHeader)
	resp, err := p.direct.RoundTrip(out)
	if err == nil || req.Context().Err() == nil && !errors.Is(err, command.ErrOutcomeUnknown) { // else the way is not to blame
		p.direct.f.ways.note(p.direct.dc, err == nil)
	}
	return resp, err
}

// around has the first neighbour serve a request that has a way to the datacenter.
func (p passage) around(req *http.Request, neighbours []string) (*http.Response, error) {
	ctx, cancel := p.direct.f.bind(req.Context())
	out := req.Clone(ctx)
	out.Header.Set(aroundHeader, "1")
	out.Header.Set(passedHeader, passedToServer)
	body := &keptBody{ReadCloser: req.Body}
	var whole []byte // of a short body, for the next neighbour
	switch {
	case unread(req):
	case req.ContentLength > 0 && req.ContentLength <= command.MaxCommandBytes:
		var err error
		if whole, err = io.ReadAll(req.Body); err != nil {
			cancel()
			return nil, err
		}
	default: // it is passed on while it arrives, and cannot be sent again
		neighbours = neighbours[:1]
	}
	c, may := &carrier{f: p.direct.f}, idempotent(req)
	err := error(errNoWay)
	for _, addr := range neighbours {
		if whole != nil {
			body = &keptBody{ReadCloser: io.NopCloser(bytes.NewReader(whole))}
		}
		resp, sent, failed := c.try(ctx, out, addr, body, may)
		if failed == nil {
			resp.Body = &boundBody{resp.Body, cancel}
			return resp, nil
		}
		if ctx.Err() != nil || body.broken.Load() {
			err = failed
			break
		}
		if sent && may == repeatNever && !errors.Is(failed, errNoWay) {
			err = fmt.Errorf("%w: %w", command.ErrOutcomeUnknown, failed)
			break
		}
	}
	cancel()
	return nil, err
}

// unread reports whether a request can be sent again, because it has no body.
func unread(req *http.Request) bool { return req.Body == nil || req.ContentLength == 0 }

// neighbours are the other servers of this server's datacenter; none on a client.
func (f *Forwarder) neighbours() []string {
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
