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

	// knockWait is how long a target may take to serve a second connection, besides the time on the network.
	knockWait = 250 * time.Millisecond
	// When holdMaxBlocks connections in a row have blocked a target, the check holds none for holdBlockedPause. One is no
	// proof, because the target may just have been busy.
	holdMaxBlocks    = 3
	holdBlockedPause = time.Hour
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
	blocks := 0      // consecutive connections that kept a healthy target from serving others
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.waker.healthy:
		}
		if c.waker.failed.Swap(false) {
			earlyCloses = 0 // the target really failed after the last close
			blocks = 0
		}

		if blocks >= holdMaxBlocks {
			c.log.Warn("a held connection blocks the target, so the agent lets go: remove hold from the check",
				"next_try_in", holdBlockedPause)
			if wait.Sleep(ctx, holdBlockedPause) != nil {
				return
			}
		}

		if earlyCloses < 2 { // one early close may be a restart
			backoff.Reset()
		} else if wait.Sleep(ctx, backoff.Next()) != nil {
			return
		}

		began := time.Now()
		err := c.holdUntilLost(ctx)
		if ctx.Err() != nil {
			return
		}
		if earlyCloses++; time.Since(began) >= holdMinLifetime {
			earlyCloses = 0
		}
		if errors.Is(err, errBlocked) {
			blocks++
		} else {
			blocks = 0
		}

		c.waker.reset()
		if !errors.Is(err, errNotIdle) {
			c.wake(wokenByConnection)
		}
	}
}

// holdUntilLost holds and renews a connection, and returns why that has ended.
func (c *check) holdUntilLost(ctx context.Context) error {
	for {
		err := c.holdOnce(ctx)
		if !errors.Is(err, os.ErrDeadlineExceeded) || ctx.Err() != nil {
			return err
		}
	}
}

var (
	errNotIdle = errors.New("the target keeps sending on an idle connection")
	errBlocked = errors.New("the target serves no other connection while one is held")
)

// holdOnce holds one connection and returns why it ended. os.ErrDeadlineExceeded means that it is due for renewal.
//
// Some servers take one connection at a time, as gunicorn does by default. They wait for a request on the held one, and
// serve nobody else. A TCP probe would not show that, because the kernel still accepts connections. So the agent knocks
// with a second connection, and lets go of the first unless the target reacts soon. If a target never reacts to a knock,
// that connection takes the place of the held one: it too ends when the target dies.
func (c *check) holdOnce(ctx context.Context) error {
	began := time.Now()
	conn, err := c.dialHeld(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()

	onNetwork := 3 * time.Since(began) // a knock takes up to twice the round trips of a dial
	letGo := time.AfterFunc(knockWait+onNetwork, func() { conn.Close() })
	err = c.knock(ctx)
	stillHeld := letGo.Stop()

	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return err
	case err != nil, !stillHeld:
		return errBlocked
	}
	return awaitClose(ctx, conn)
}

// knock opens a connection, ends its own side, and waits until the target reacts. Whatever the protocol, a server that
// serves such a connection greets or hangs up.
func (c *check) knock(ctx context.Context) error {
	conn, err := c.dialHeld(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()

	if err := conn.SetReadDeadline(time.Now().Add(holdRenewAfter)); err != nil {
		return err
	}
	defer interruptOnCancel(ctx, conn)()

	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite() // fails if the target has hung up, which the read shows too
	}
	if _, err := conn.Read(make([]byte, 256)); errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return nil
}

// awaitClose reads from a held connection until it ends or is due for renewal.
func awaitClose(ctx context.Context, conn net.Conn) error {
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
