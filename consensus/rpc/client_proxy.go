package rpc

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/consensus/rpc/internal/calls"
)

const (
	// shortcutTimeout limits a short call for the HTTP API. An election takes longer, so a frozen leader delays the
	// request no more than it would at another server.
	shortcutTimeout = 500 * time.Millisecond
	// shortHeader makes the HTTP API answer 303 instead of a large value; see package httpapi.
	shortHeader = "X-Muster-Short"
)

// shortcutHeaders are the headers that a server needs for a request that passes isShort.
var shortcutHeaders = []string{tokenHeader, "Authorization", "Accept-Encoding", passedHeader, command.AuthorHeader}

// clientProxy chooses the server for each request that a client agent forwards.
type clientProxy struct {
	f         *Forwarder
	toRemote  http.Handler // through the first server of rank
	toRanked  http.Handler
	toFeeding http.Handler // tries the server of the feed first
	toAhead   http.Handler // tries the server with the highest shown index first
	shortcuts *breaker     // by server address
}

// ProxyForClient is like Proxy, with two differences. A request for one key or session first tries a shortcut to the
// leader. And a stale read goes to a server that has what this agent has written or read.
func (f *Forwarder) ProxyForClient() http.Handler {
	p := &clientProxy{f: f, toRemote: f.Proxy(), shortcuts: newBreaker()}
	p.toRanked = f.newProxy(&failover{f: f, servers: f.servers, hold: f.cfg.Hold, answered: p.show}, noServer)
	p.toFeeding = f.newProxy(&failover{f: f, servers: f.servers, hold: f.cfg.Hold, first: f.feeds.localServer}, noServer)
	ahead := func() string { return f.shown.get().server }
	p.toAhead = f.newProxy(&failover{f: f, servers: f.servers, hold: f.cfg.Hold, first: ahead, answered: p.show}, noServer)
	return p
}

// show records the index of a response, so that no later stale read returns older data.
func (p *clientProxy) show(server string, h http.Header) {
	if index, err := strconv.ParseUint(h.Get("X-Consul-Index"), 10, 64); err == nil {
		p.f.shown.note(index, server)
	}
}

// ServeHTTP implements http.Handler.
func (p *clientProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	params := r.URL.Query()
	if dc := params.Get("dc"); dc != "" && !catalog.EqualFold(dc, p.f.cfg.Datacenter) {
		p.toRemote.ServeHTTP(w, r)
		return
	}

	server, otherwise := p.choose(r.Context(), params.Has("stale"))
	if !isShort(r, params) || !p.shortcut(w, r, server) {
		otherwise.ServeHTTP(w, r)
	}
}

// choose returns the server for a request's shortcut, and the handler for a request that takes none.
func (p *clientProxy) choose(ctx context.Context, stale bool) (server string, otherwise http.Handler) {
	if !stale {
		return p.f.Leader(), p.toRanked
	}

	p.f.awaitShown(ctx)
	if ahead := p.f.serverAhead(ctx); ahead != "" {
		return ahead, p.toAhead
	}
	return p.f.feeds.localServer(), p.toFeeding
}

// isShort reports whether a request of the HTTP API is about one row, does not block, and may run twice.
func isShort(r *http.Request, params url.Values) bool {
	switch path := r.URL.Path; {
	case r.ContentLength != 0, params.Has("index"):
		return false
	case strings.HasPrefix(path, "/v1/kv/"):
		return r.Method == http.MethodGet && !params.Has("recurse") && !params.Has("keys")
	case strings.HasPrefix(path, "/v1/session/info/"):
		return r.Method == http.MethodGet
	case strings.HasPrefix(path, "/v1/session/renew/"):
		return r.Method == http.MethodPut
	}
	return false
}

// shortcut serves a request by one short call. If it returns false, it has written nothing to w.
func (p *clientProxy) shortcut(w http.ResponseWriter, r *http.Request, addr string) bool {
	if addr == "" || !p.shortcuts.allow(addr) {
		return false
	}
	req := calls.Request{Method: r.Method, Target: r.URL.RequestURI(), Header: http.Header{}}
	for _, name := range shortcutHeaders {
		if values := r.Header[name]; values != nil {
			req.Header[name] = values
		}
	}
	ctx, cancel := context.WithTimeout(r.Context(), shortcutTimeout)
	defer cancel()
	resp, _, err := p.f.sendShortCall(ctx, addr, req)
	failed := err != nil && !errors.Is(err, calls.ErrDeclined) || resp.Status >= http.StatusInternalServerError
	if failed && r.Context().Err() != nil { // it is not the server's fault
		return false
	}
	p.shortcuts.record(addr, !failed)
	if failed {
		p.f.balancer.fail(addr) // it may also be the preferred server
		p.f.cfg.Metrics.Retried("http")
		p.f.cfg.Logger.Debug("short call failed", "server", addr, "status", resp.Status, "error", err)
	}
	if failed || err != nil || resp.Status == http.StatusSeeOther {
		return false
	}
	if addr != p.f.feeds.localServer() {
		p.show(addr, resp.Header)
	}
	p.f.countProxied(resp.Status)
	maps.Copy(w.Header(), resp.Header)
	w.WriteHeader(resp.Status)
	_, _ = w.Write(resp.Body) // fails only if the client is gone
	return true
}
