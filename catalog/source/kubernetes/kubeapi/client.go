// Package kubeapi lists and watches objects of a Kubernetes API server. It only reads.
//
// It replaces client-go, whose package initialization costs every agent memory, also one without this source.
//
// Each request reads the credentials again, and each page and watch opens its own connection. Rotated tokens,
// certificates and CAs then need no further code.
package kubeapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/wait"
)

// Client reads from one cluster. It is safe for concurrent use, and must not be copied.
type Client struct {
	Kubeconfig string          // path; empty means the service account of this pod
	Context    string          // of the kubeconfig; empty means its current one
	Network    sockets.Network // nil means the host's network

	plugin pluginCache
}

const (
	// connectTimeout limits the dial and the TLS handshake.
	connectTimeout = 5 * time.Second
	// pingTime is how long a connection may be idle before a ping, and how long the reply may take. A watch is silent
	// while nothing changes, so only a ping finds a frozen server.
	pingTime = 5 * time.Second
	// idleTime closes a connection that was still busy when its reply was closed.
	idleTime = time.Second
	// maxThrottled is how often a request is repeated after status 429 before it counts as failed.
	maxThrottled = 3
	// maxRetryAfter limits the pause that a server can ask for.
	maxRetryAfter = 30 * time.Second
)

// Status is a refusal by the API server.
type Status struct {
	Code    int    `json:"code"`
	Message string `json:"message"`

	retryAfter time.Duration
}

func (s *Status) Error() string {
	return fmt.Sprintf("status %d: %s", s.Code, cmp.Or(catalog.FirstLine(s.Message), http.StatusText(s.Code)))
}

// hasStatus reports whether an error is a refusal with a code.
func hasStatus(err error, code int) bool {
	refusal, is := errors.AsType[*Status](err)
	return is && refusal.Code == code
}

// reply is the body of a successful response, with the way to the server that sent it.
type reply struct {
	io.ReadCloser
	server    string
	transport *http.Transport
}

func (r *reply) Close() error {
	defer r.transport.CloseIdleConnections()
	return r.ReadCloser.Close()
}

// get returns a successful response. After status 429 it waits as long as the server asks, and tries again.
func (c *Client) get(ctx context.Context, r Resource, query url.Values) (*reply, error) {
	if r.Selector != "" {
		query.Set("fieldSelector", r.Selector)
	}
	for throttled := 0; ; throttled++ {
		body, err := c.send(ctx, r.Path, query, nil)
		refusal, is := errors.AsType[*Status](err)
		if !is || refusal.Code != http.StatusTooManyRequests {
			return body, err
		}
		if wait.Sleep(ctx, refusal.retryAfter) != nil || throttled == maxThrottled {
			return nil, err
		}
	}
}

// send makes one request. Unless beside is nil, the request shares the connection of that reply, which HTTP/2 allows.
func (c *Client) send(ctx context.Context, path string, query url.Values, beside *reply) (*reply, error) {
	a, err := c.loadAccess(ctx)
	if err != nil {
		return nil, err
	}
	out := &reply{server: a.server.String()}
	switch {
	case beside == nil:
		out.transport = c.newTransport(a)
	case beside.server == out.server:
		out.transport = beside.transport
	default:
		return nil, errors.New("the kubeconfig now names another server")
	}
	target := a.server.JoinPath(path)
	target.RawQuery = query.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", "application/json")
	req.Header.Set("User-Agent", "muster")
	if a.token != "" {
		req.Header.Set("Authorization", "Bearer "+a.token)
	}
	res, err := out.transport.RoundTrip(req) // follows no redirect, so the credentials reach only the configured server
	if err != nil {
		return nil, err
	}
	out.ReadCloser = res.Body
	if res.StatusCode == http.StatusOK {
		return out, nil
	}
	defer out.Close()
	if res.StatusCode == http.StatusUnauthorized {
		c.plugin.forget()
	}
	return nil, refusalOf(res)
}

func (c *Client) newTransport(a *access) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			return sockets.OrSystem(c.Network).Dial(ctx, &net.Dialer{Timeout: connectTimeout}, network, address)
		},
		Proxy: a.proxy, TLSClientConfig: a.tls,
		TLSHandshakeTimeout: connectTimeout, ResponseHeaderTimeout: pageTimeout, IdleConnTimeout: idleTime,
		ForceAttemptHTTP2: true, HTTP2: &http.HTTP2Config{SendPingTimeout: pingTime, PingTimeout: pingTime},
	}
}

func refusalOf(res *http.Response) *Status {
	s := new(Status)
	_ = json.NewDecoder(io.LimitReader(res.Body, 64<<10)).Decode(s) // a proxy may send other text; the code is enough then
	seconds, _ := strconv.Atoi(res.Header.Get("Retry-After"))       // without the header, the minimum applies
	s.Code, s.retryAfter = res.StatusCode, min(time.Duration(max(seconds, 1))*time.Second, maxRetryAfter)
	return s
}
