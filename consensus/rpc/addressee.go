package rpc

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"muster/consensus/rpc/internal/calls"
)

// addresseeHeader names the server that a request is meant for, as ID@HOST:PORT.
//
// A server of another cluster may have a dead server's address by now. It would answer with its own data, take this
// cluster's writes, and keep the dead server in DNS by answering the leader in its place.
const addresseeHeader = "Muster-To"

var errMisdirected = errors.New("a server of another cluster has this address, and has done nothing")

// setAddressee names the server that this agent expects at an address of a datacenter. "" is the local one.
func (f *Forwarder) setAddressee(h http.Header, dc, addr string) {
	id := ""
	if f.cfg.ServerAt != nil {
		id = f.cfg.ServerAt(dc, addr)
	}

	if id == "" {
		h.Del(addresseeHeader) // a proxied request may still name this agent
		return
	}
	h.Set(addresseeHeader, id+"@"+addr)
}

// sendShortCall is [callPool.do] with an addressee. A misdirected call counts as not sent.
func (f *Forwarder) sendShortCall(ctx context.Context, addr string, req calls.Request) (_ calls.Response, sent bool, _ error) {
	f.setAddressee(req.Header, "", addr)

	resp, sent, err := f.calls.do(ctx, addr, req)
	if err == nil && resp.Status == http.StatusMisdirectedRequest {
		return calls.Response{}, false, errMisdirected
	}
	return resp, sent, err
}

// isMisdirected reports whether a request is meant for a server that this cluster does not know. Any that it does know is
// fine, because servers may have swapped their addresses.
func (s *Server) isMisdirected(r *http.Request) bool {
	id, addr, named := strings.Cut(r.Header.Get(addresseeHeader), "@")
	if !named || s.cfg.Knows == nil {
		return false
	}

	// A server of 0.10.0 keeps the header when it forwards a request to another datacenter. Short calls have no host.
	if r.Host != "" && r.Host != addr {
		return false
	}
	return !s.cfg.Knows(id)
}
