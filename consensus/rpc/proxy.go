package rpc

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
)

// Proxy returns a handler that forwards HTTP API requests to a local server, like [Forwarder.ProxyTo]. It waits up to
// ForwarderConfig.Hold for a reachable server.
func (f *Forwarder) Proxy() http.Handler { return f.proxy(f.servers, f.cfg.Hold) }

// ProxyToLeader is like Proxy, but forwards to the current leader. It also waits, because the known leader may just
// have died.
func (f *Forwarder) ProxyToLeader() http.Handler {
	return f.proxy(func() []string {
		if leader := f.Leader(); leader != "" {
			return []string{leader}
		}
		return nil
	}, f.cfg.Hold)
}

// ProxyTo returns a handler that forwards requests, including blocking and streaming ones, to this agent's preferred
// server in another datacenter. If that fails it tries the next server, and then a peer; see [remoteTransport]. When no
// server is left the status is 500, as in Consul.
//
// A request that [retryPolicyOf] allows is retried unless part of the response was already sent. Other requests are
// retried only if there was no connection to send them on.
//
// The caller must have done the checks for browsers. The server sees a request from an agent, without the headers of
// browsers and other proxies. The request must name the datacenter, or a peer serves it for its own.
func (f *Forwarder) ProxyTo(dc string, servers func() []string) http.Handler {
	return f.newProxy(remoteTransport{&failover{f: f, dc: dc, servers: servers}}, noDatacenter)
}

// ProxyDirectlyTo is like ProxyTo, but never asks a peer.
func (f *Forwarder) ProxyDirectlyTo(dc string, servers func() []string) http.Handler {
	return f.newProxy(&failover{f: f, dc: dc, servers: servers}, noDatacenter)
}

func (f *Forwarder) proxy(servers func() []string, hold time.Duration) http.Handler {
	return f.newProxy(&failover{f: f, servers: servers, hold: hold}, noServer)
}

const noServer = "no server is in reach"

// newProxy returns a reverse proxy. unreachable is the error text when no server can be reached.
func (f *Forwarder) newProxy(by http.RoundTripper, lost string) http.Handler {
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", "server" // the transport sets the real host
			r.Out.Host = ""
			for _, name := range strippedHeaders {
				r.Out.Header.Del(name)
			}
		},
		Transport:  by,
		BufferPool: &f.buffers,
		ModifyResponse: func(resp *http.Response) error {
			f.countProxied(resp.StatusCode)
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) { f.proxyError(w, r, err, lost) },
		ErrorLog:     slog.NewLogLogger(f.cfg.Logger.Handler(), slog.LevelDebug),
	}
}

func (f *Forwarder) countProxied(status int) { f.cfg.Metrics.Proxied(strconv.Itoa(status/100) + "xx") }

// bufferPool implements httputil.BufferPool. Without one, each response allocates a buffer.
type bufferPool struct{ pool sync.Pool }

type copyBuffer [32 << 10]byte

func (p *bufferPool) Get() []byte {
	if b, ok := p.pool.Get().(*copyBuffer); ok {
		return b[:]
	}
	return new(copyBuffer)[:]
}

func (p *bufferPool) Put(b []byte) { p.pool.Put((*copyBuffer)(b)) }

// strippedHeaders are never sent to a server. They come from browsers, other proxies and protocol upgrades.
// ReverseProxy removes X-Forwarded-* itself.
var strippedHeaders = []string{
	"Origin", "Referer", "Sec-Fetch-Site", "Sec-Fetch-Mode", "Sec-Fetch-Dest", "Sec-Fetch-User",
	"X-Real-Ip", "Connection", "Upgrade", shortHeader,
}

// proxyError answers a request that no server served.
func (f *Forwarder) proxyError(w http.ResponseWriter, r *http.Request, err error, lost string) {
	class, text := "unserved", lost
	mayBeWritten := errors.Is(err, command.ErrOutcomeUnknown)
	switch {
	case r.Context().Err() != nil: // or the client is gone, and then nobody reads the text
		class = "gone"
		text = "the agent is stopping"
		w.Header().Set(behindHeader, "1") // an agent that has forwarded a read to this one tries its next server
	case mayBeWritten:
		text = "the server was lost"
	case errors.Is(err, errNoServer) && lost != noDatacenter:
		text = "no server is known"
	}

	if mayBeWritten {
		text += "; " + command.ErrOutcomeUnknown.Error()
		w.Header().Set(api.ErrorHeader, string(api.OutcomeUnknown))
	} else if r.Header.Get(viaPeerHeader) != "" {
		w.Header().Set(noRouteHeader, "1")
	}

	f.cfg.Metrics.Proxied(class)
	f.cfg.Logger.Debug("cannot forward a request", "error", err)
	http.Error(w, text, catalog.Unavailable.HTTPStatus())
}

var errNoServer = errors.New("no server is known")

// bind returns a context that also ends when the forwarder closes.
func (f *Forwarder) bind(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	unbind := context.AfterFunc(f.ctx, cancel)
	return ctx, func() { unbind(); cancel() }
}

// ProxyToCurrent is like Proxy, for a request that this server cannot serve because its state is behind. It forwards
// to another local server whose state is current.
//
// A GET tries the servers in turn, and skips any that are behind too. Most other requests are sent only once, so they
// try the leader first. At another follower they could fail although the cluster has a quorum, for example if the disks
// of two of five servers hang.
func (f *Forwarder) ProxyToCurrent() http.Handler {
	others := func() []string {
		return slices.DeleteFunc(slices.Clone(f.cfg.Servers()), func(addr string) bool { return addr == f.cfg.Address })
	}
	inTurn := f.proxy(others, f.cfg.Hold)
	leaderFirst := f.newProxy(&failover{f: f, servers: others, hold: f.cfg.Hold, first: f.Leader}, noServer)

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if retryPolicyOf(r) == retryNever {
			leaderFirst.ServeHTTP(w, r)
			return
		}
		inTurn.ServeHTTP(w, r)
	})
}

// behindHeader marks the response of a server that cannot serve a request, because its state is too far behind or
// because it stops.
const behindHeader = "X-Muster-Behind"

// idempotentWrites are the paths of writes that may safely run twice and whose body is ignored. A lock must not be lost
// because the leader died during a renewal. Other writes are left out on purpose: a late second copy could undo another
// client's write.
var idempotentWrites = []string{"/v1/session/renew/", "/v1/session/destroy/"}

// retryPolicy says whether a request is retried when its server dies before the response is complete.
type retryPolicy int

const (
	retryNever retryPolicy = iota
	retryRead              // GET and HEAD; the response may be slow, or a stream
	retryWrite             // an idempotent write; the response is short and immediate
)

func retryPolicyOf(r *http.Request) retryPolicy {
	switch {
	case (r.Method == http.MethodGet || r.Method == http.MethodHead) && r.ContentLength == 0:
		return retryRead
	case r.Method == http.MethodPut:
		for _, path := range idempotentWrites {
			if strings.HasPrefix(r.URL.Path, path) {
				return retryWrite
			}
		}
	}
	return retryNever
}
