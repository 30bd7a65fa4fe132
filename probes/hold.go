package probes

import (
	"context"
	"errors"
	"net"
	"net/url"
	"os"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
)

const (
	// holdDialTimeout limits the dial of a held connection.
	holdDialTimeout = 10 * time.Second
	// holdMinLifetime is how long a held connection must last to reset the backoff.
	holdMinLifetime = 3 * time.Second
	// holdMaxBackoff is the longest delay before redialing a target that keeps closing connections early.
	holdMaxBackoff = time.Minute
	// holdRenewAfter is the age at which a connection is replaced, because the target's name may resolve differently by
	// then.
	holdRenewAfter = 5 * time.Minute
	// holdMaxRead is how many bytes a target may send before the connection no longer counts as idle.
	holdMaxRead = 64 << 10
)

// hold keeps an idle connection to a healthy target, and wakes the check when the target closes it. The close itself
// never changes the status, because servers may close idle connections at any time.
func (c *check) hold(ctx context.Context) {
	if !c.runner.held.tryAcquire() {
		c.log.Warn("cannot hold a connection: the limit on open files is too low")
		return
	}
	defer c.runner.held.release()
	backoff := wait.Backoff{Min: time.Second, Max: holdMaxBackoff}
	earlyCloses := 0 // consecutive connections that a healthy target closed early
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.waker.healthy:
		}
		if c.waker.failed.Swap(false) {
			earlyCloses = 0 // the target really failed after the last close
		}
		if earlyCloses < 2 { // one early close may be a restart
			backoff.Reset()
		} else if wait.Sleep(ctx, backoff.Next()) != nil {
			return
		}
		began := time.Now()
		lost := c.holdUntilLost(ctx)
		if ctx.Err() != nil {
			return
		}
		if earlyCloses++; time.Since(began) >= holdMinLifetime {
			earlyCloses = 0
		}
		c.waker.reset()
		if lost {
			c.wake(wokenByConnection)
		}
	}
}

// holdUntilLost holds and renews a connection. It returns true when the target closes or refuses one, and false when
// the target keeps sending data.
func (c *check) holdUntilLost(ctx context.Context) bool {
	for {
		err := c.holdOnce(ctx)
		if errors.Is(err, errNotIdle) {
			return false
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || ctx.Err() != nil {
			return true
		}
	}
}

var errNotIdle = errors.New("the target keeps sending on an idle connection")

// holdOnce holds one connection and returns why it ended. os.ErrDeadlineExceeded means that it is due for renewal.
func (c *check) holdOnce(ctx context.Context) error {
	conn, err := c.dialHeld(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetReadDeadline(time.Now().Add(holdRenewAfter)); err != nil {
		return err
	}
	defer interruptOnCancel(ctx, conn)()
	var buf [256]byte // small, because it lives as long as the connection
	for read := 0; read < holdMaxRead; {
		n, err := conn.Read(buf[:])
		read += n
		if err != nil {
			return err
		}
	}
	return errNotIdle
}

func (c *check) dialHeld(ctx context.Context) (net.Conn, error) {
	timeoutCtx, cancel := context.WithTimeoutCause(ctx, holdDialTimeout, errors.New("no connection in time"))
	defer cancel()
	address, secure, protos := holdTarget(&c.def)
	conn, err := dial(timeoutCtx, &c.def, c.runner.egress, address, secure, protos...)
	if err != nil {
		// Do not wrap: a dial timeout must not look like the renewal deadline.
		return nil, errors.New(err.Error())
	}
	return conn, nil
}

// holdTarget returns the address and TLS settings of the held connection.
func holdTarget(def *catalog.CheckDefinition) (address string, secure bool, protos []string) {
	switch def.Kind() {
	case catalog.KindGRPC:
		return def.Address(), def.GRPCUseTLS, []string{"h2"}
	case catalog.KindHTTP:
		u, err := url.Parse(def.HTTP)
		if err != nil {
			panic(err) // the definition was validated
		}
		port := u.Port()
		if secure = u.Scheme == "https"; port == "" {
			port = map[bool]string{false: "80", true: "443"}[secure]
		}
		if def.HTTP2 {
			protos = []string{"h2"}
		}
		return net.JoinHostPort(u.Hostname(), port), secure, protos
	}
	return def.Address(), def.TCPUseTLS, nil
}

// connBudget limits how many connections the checks of a Runner hold open.
type connBudget struct{ remaining atomic.Int64 }

func newConnBudget(n int) *connBudget {
	b := &connBudget{}
	b.remaining.Store(int64(n))
	return b
}

// tryAcquire reserves one connection. It returns false if none is left.
func (b *connBudget) tryAcquire() bool {
	if b.remaining.Add(-1) >= 0 {
		return true
	}
	b.remaining.Add(1)
	return false
}

func (b *connBudget) release() { b.remaining.Add(1) }
