package rpc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"

	"muster/catalog/command"
)

// A server that cannot reach another datacenter asks a peer, which is a server of its own datacenter. The peer contacts
// only that datacenter, so there is at most one extra hop. Servers of 46c727c ignore these headers. They serve such a
// request like any other, and do not ask a peer either.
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
