package rpc

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// connectTimeout limits connecting to a server.
	connectTimeout = time.Second
	// dialPenalty is how long a server is not dialed after a failed dial. Otherwise requests that queue for the
	// connection would each wait for a timeout in turn.
	dialPenalty = 250 * time.Millisecond
	// failureMemory is how long a failed dial is kept. A follower without a feed tries all servers in less time.
	failureMemory = time.Minute
	// clientIdle is how long an unused connection is kept. It is less than serverIdle. Beyond that, its pings would
	// cost more than a new connection.
	clientIdle = 15 * time.Second
)

// Dial connects to the RPC protocol of a server in a datacenter. "" is the local datacenter.
type Dial func(ctx context.Context, dc, addr string) (net.Conn, error)

// connPool holds the connections to servers, per datacenter. There are few, because HTTP/2 multiplexes requests,
// including blocking ones.
type connPool struct {
	dial   Dial
	ctx    context.Context // ends at close
	cancel context.CancelFunc
	dials  sync.WaitGroup

	mu         sync.Mutex
	closed     bool
	open       map[*pooledConn]struct{}
	failed     map[string]dialFailure // by datacenter and address
	transports map[transportKey]*http.Transport
	retireAt   time.Time // when the transports are replaced, or zero; see noteExpiry
}

type dialFailure struct {
	err error
	at  time.Time
}

func newConnPool(dial Dial) *connPool {
	l := &connPool{dial: dial, open: map[*pooledConn]struct{}{}, failed: map[string]dialFailure{}, transports: map[transportKey]*http.Transport{}}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// transportKey selects a transport.
type transportKey struct {
	dc    string
	feeds bool // each feed has its own HTTP/1.1 connection; with HTTP/2 a message costs both sides twice the CPU time
}

// forRequests returns the transport for a datacenter's servers.
func (l *connPool) forRequests(dc string) *http.Transport { return l.transport(transportKey{dc: dc}) }

// forFeeds returns the transport for feeds from a datacenter's servers.
func (l *connPool) forFeeds(dc string) *http.Transport { return l.transport(transportKey{dc, true}) }

func (l *connPool) transport(r transportKey) *http.Transport {
	l.mu.Lock()
	defer l.mu.Unlock()

	if !l.retireAt.IsZero() && time.Now().After(l.retireAt) {
		clear(l.transports) // their connections finish their requests, and close after clientIdle
		l.retireAt = time.Time{}
	}

	t := l.transports[r]
	if t == nil {
		t = &http.Transport{
			DialContext:            func(ctx context.Context, _, addr string) (net.Conn, error) { return l.connect(ctx, r.dc, addr) },
			DisableCompression:     true, // bodies are proxied unchanged
			DisableKeepAlives:      r.feeds,
			MaxResponseHeaderBytes: maxHeaderBytes,
		}
		if !r.feeds {
			multiplex(t)
		}
		l.transports[r] = t
	}
	return t
}

// multiplex configures a transport for HTTP/2.
func multiplex(t *http.Transport) {
	t.Protocols = new(http.Protocols)
	t.Protocols.SetUnencryptedHTTP2(true) // the dialer does TLS, if any
	t.MaxConnsPerHost = 2                 // with HTTP/2 this limits only concurrent dials; without it a burst dials once per request
	t.IdleConnTimeout = clientIdle
	t.HTTP2 = &http.HTTP2Config{
		// Pings detect a server that vanished, so that blocking queries move to another.
		SendPingTimeout: 2200 * time.Millisecond, PingTimeout: 2 * time.Second,
		WriteByteTimeout: 5 * time.Second,
	}
}

// trialKey marks the context of a request that only tries whether a server answers.
type trialKey struct{}

// asTrial returns a context whose failed dials are not recorded. A caller that keeps trying silent servers would otherwise
// renew their dialPenalty, and so keep other callers from dialing them just when they are back.
func asTrial(ctx context.Context) context.Context { return context.WithValue(ctx, trialKey{}, true) }

// connect dials a server, unless a dial to it has just failed.
func (l *connPool) connect(ctx context.Context, dc, addr string) (net.Conn, error) {
	if err := l.beginDial(dc, addr); err != nil {
		return nil, err
	}
	defer l.dials.Done()
	attemptCtx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	c, err := l.dial(attemptCtx, dc, addr)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		err = fmt.Errorf("connect to server %s: %w", addr, err)
		if ctx.Err() == nil && ctx.Value(trialKey{}) == nil { // if the caller has cancelled, the server is not at fault
			now := time.Now()
			maps.DeleteFunc(l.failed, func(_ string, r dialFailure) bool { return now.Sub(r.at) >= failureMemory }) // bounds the map as addresses change
			l.failed[dc+"\x00"+addr] = dialFailure{err, now}
		}
		return nil, err
	}
	if l.closed {
		c.Close()
		return nil, net.ErrClosed
	}
	delete(l.failed, dc+"\x00"+addr)
	l.noteExpiry(c)
	k := &pooledConn{Conn: c, pool: l}
	l.open[k] = struct{}{}
	return k, nil
}

// expiringConn is a connection that is aborted when one of its certificates expires. Those of the server port are.
type expiringConn interface {
	// Expiry returns that time, or zero.
	Expiry() time.Time
}

// noteExpiry makes sure that a new connection gets no request in the second half of its life. The caller holds mu.
//
// A busy connection never closes by itself. It would be aborted in the middle of a write, although both sides have long
// had new certificates.
func (l *connPool) noteExpiry(c net.Conn) {
	expiring, is := c.(expiringConn)
	if !is || expiring.Expiry().IsZero() {
		return
	}

	halfway := time.Now().Add(time.Until(expiring.Expiry()) / 2)
	if l.retireAt.IsZero() || halfway.Before(l.retireAt) {
		l.retireAt = halfway
	}
}

// beginDial checks that a dial is allowed and counts it in dials.
func (l *connPool) beginDial(dc, addr string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return net.ErrClosed
	}
	if r, ok := l.failed[dc+"\x00"+addr]; ok && time.Since(r.at) < dialPenalty {
		return r.err
	}
	l.dials.Add(1)
	return nil
}

// lastTimeout returns the error of the last dial to a server if that has lately run out of time, and otherwise nil.
func (l *connPool) lastTimeout(dc, addr string) error {
	if err := l.lastFailure(dc, addr); isTimeout(err) {
		return err
	}
	return nil
}

// lastFailure returns the error of the last dial to a server if that has lately failed, and otherwise nil.
func (l *connPool) lastFailure(dc, addr string) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	last := l.failed[dc+"\x00"+addr]
	if time.Since(last.at) >= failureMemory {
		return nil
	}
	return last.err
}

// close closes every connection.
func (l *connPool) close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.cancel()
	l.dials.Wait()
	l.mu.Lock()
	transports, open := l.transports, l.open
	l.transports, l.open = map[transportKey]*http.Transport{}, map[*pooledConn]struct{}{}
	l.mu.Unlock()
	for _, t := range transports {
		t.CloseIdleConnections()
	}
	for k := range open {
		k.Conn.Close()
	}
}

// pooledConn is a connection that the pool tracks until it is closed.
type pooledConn struct {
	net.Conn
	pool *connPool
}

// Close implements net.Conn.
func (k *pooledConn) Close() error {
	k.pool.mu.Lock()
	delete(k.pool.open, k)
	k.pool.mu.Unlock()
	return k.Conn.Close()
}
