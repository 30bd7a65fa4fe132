package httpapi

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/pkg/throttle"
	"muster/metrics"
)

const (
	// reservedConns is how many connections an address may have beyond its limit.
	reservedConns = 64
	// reservedTime is how long such a connection may stay open. A renewal may wait for a leader.
	reservedTime = 15 * time.Second

	tooManyConns = "too many connections from this address: see limits.http_max_conns_per_client"
)

// reservedRoutes are the heartbeats, the renewals, and the ways to take an instance out. Without them, a healthy service
// leaves DNS or loses its lock, and a broken one stays.
var reservedRoutes = map[string]bool{
	"/v1/agent/check/pass/{id}":   true,
	"/v1/agent/check/warn/{id}":   true,
	"/v1/agent/check/fail/{id}":   true,
	"/v1/agent/check/update/{id}": true,
	"/v1/session/renew/{id}":      true,

	"/v1/agent/maintenance":              true,
	"/v1/agent/service/maintenance/{id}": true,
	"/v1/agent/service/deregister/{id}":  true,
}

// connLimit limits the open connections of each source address. All programs of a host share one address, so the watches
// of one could lock out the heartbeats of the others. Connections over the limit therefore go to a reserve, where each
// serves one request of reservedRoutes.
type connLimit struct {
	max     int // less than 1: no limit
	log     *slog.Logger
	metrics *metrics.HTTP
	logged  throttle.Log

	mu   sync.Mutex
	open map[connPool]int
}

// connPool names the ordinary or the reserved connections of an address.
type connPool struct {
	source   netip.Addr
	reserved bool
}

func newConnLimit(maxConns int, log *slog.Logger, m *metrics.HTTP) *connLimit {
	return &connLimit{
		max: maxConns, log: log, metrics: m, open: map[connPool]int{},
		logged: throttle.Log{Interval: 10 * time.Second, MaxInterval: 10 * time.Minute},
	}
}

// wrap applies the limit to a listener. Sources without an IP address are not limited.
func (l *connLimit) wrap(ln net.Listener) net.Listener {
	if l.max < 1 {
		return ln
	}
	return &limitedListener{Listener: ln, limit: l}
}

// enter counts a connection in the first pool that has room.
func (l *connLimit) enter(source netip.Addr) (pool connPool, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	pool.source = source
	if l.open[pool] >= l.max {
		pool.reserved = true
		if l.open[pool] >= reservedConns {
			return pool, false
		}
	}
	l.open[pool]++
	return pool, true
}

func (l *connLimit) leave(pool connPool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[pool]--; l.open[pool] == 0 {
		delete(l.open, pool)
	}
}

// noteRefusal counts and logs a connection that gets 429.
func (l *connLimit) noteRefusal(source netip.Addr) {
	l.metrics.ConnRefused()
	if suppressed, ok := l.logged.AllowKey(source.String()); ok {
		l.log.Warn("too many HTTP connections from one address", "address", source.String(),
			"key", "limits.http_max_conns_per_client", "limit", l.max, "refused", suppressed+1)
	}
}

// reservedKey is the context key for the source address of a reserved connection.
type reservedKey struct{}

// markReserved is the ConnContext of the HTTP server.
func markReserved(ctx context.Context, conn net.Conn) context.Context {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	if c, ok := conn.(*limitedConn); ok && c.pool.reserved {
		return context.WithValue(ctx, reservedKey{}, c.pool.source)
	}
	return ctx
}

// guardReserve ends a reserved connection after this request, and refuses the request unless the reserve is for it. rt
// may be nil.
func (l *connLimit) guardReserve(w http.ResponseWriter, r *http.Request, rt *endpoint.Route) error {
	source, reserved := r.Context().Value(reservedKey{}).(netip.Addr)
	if !reserved {
		return nil
	}
	w.Header().Set("Connection", "close")
	if rt != nil && reservedRoutes[rt.Template] {
		return nil
	}
	l.noteRefusal(source)
	return endpoint.Errorf(http.StatusTooManyRequests, tooManyConns)
}

type limitedListener struct {
	net.Listener
	limit *connLimit
}

// Accept returns the next connection whose source has room.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		tcp, ok := conn.RemoteAddr().(*net.TCPAddr)
		if !ok {
			return conn, nil
		}
		pool, ok := l.limit.enter(tcp.AddrPort().Addr().Unmap().WithZone(""))
		if !ok {
			l.limit.noteRefusal(pool.source)
			reject(conn)
			continue
		}
		c := &limitedConn{Conn: conn, pool: pool, leave: sync.OnceFunc(func() { l.limit.leave(pool) })}
		if pool.reserved {
			c.expiry = time.AfterFunc(reservedTime, func() { _ = conn.Close() }) // the server then closes c
		}
		return c, nil
	}
}

// reject tells a client why it is disconnected, before any of its request is read. The response fits into a new socket's
// buffer, so this does not delay Accept.
func reject(conn net.Conn) {
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	_, _ = fmt.Fprintf(conn, "HTTP/1.1 429 Too Many Requests\r\nContent-Type: text/plain; charset=utf-8\r\n"+
		"Connection: close\r\nContent-Length: %d\r\n\r\n%s", len(tooManyConns), tooManyConns)
	_ = conn.Close()
}

type limitedConn struct {
	net.Conn
	pool   connPool
	leave  func()
	expiry *time.Timer // nil unless the connection is reserved
}

// Close closes the connection and frees its slot.
func (c *limitedConn) Close() error {
	if c.expiry != nil {
		c.expiry.Stop()
	}
	c.leave()
	return c.Conn.Close()
}
