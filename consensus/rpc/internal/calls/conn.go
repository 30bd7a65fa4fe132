package calls

import (
	"bufio"
	"context"
	"net"
	"runtime"
	"sync/atomic"
	"time"
)

const (
	// A client pings a server that is silent for pingAfter, and gives it pingTimeout to answer.
	pingAfter   = 2200 * time.Millisecond
	pingTimeout = 2 * time.Second
	// stallTimeout limits a write, and the silence of a client.
	stallTimeout = 25 * time.Second
	// queuedFrames is how many frames wait for the writer. Further senders block.
	queuedFrames = 64
	// bufferBytes is small, because a leader has a connection from each host that writes.
	bufferBytes = 8 << 10
)

// conn is either end of a connection. One goroutine reads it, and one runs writeLoop.
type conn struct {
	raw    net.Conn
	in     *bufio.Reader
	out    chan frame
	active atomic.Int64    // calls in progress
	ctx    context.Context // ends with the connection, and has the cause
	cancel context.CancelCauseFunc
}

func newConn(ctx context.Context, raw net.Conn, in *bufio.Reader) *conn {
	c := &conn{raw: raw, in: in, out: make(chan frame, queuedFrames)}
	c.ctx, c.cancel = context.WithCancelCause(ctx)
	return c
}

// fail ends the connection. The first cause counts.
func (c *conn) fail(cause error) {
	c.cancel(cause)
	_ = c.raw.Close()
}

// send queues a frame. If it fails, the peer gets nothing of it.
func (c *conn) send(ctx context.Context, f frame) error {
	if c.ctx.Err() != nil {
		return context.Cause(c.ctx)
	}
	if c.offer(f) {
		return nil
	}
	select {
	case c.out <- f:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-c.ctx.Done():
		return context.Cause(c.ctx)
	}
}

// offer queues a frame if there is room.
func (c *conn) offer(f frame) bool {
	select {
	case c.out <- f:
		return true
	default:
		return false
	}
}

// writeLoop writes the queued frames until the connection ends. The zero frame ends it after the frames before.
func (c *conn) writeLoop() {
	w := bufio.NewWriterSize(c.raw, bufferBytes)
	for {
		select {
		case <-c.ctx.Done():
			c.fail(net.ErrClosed)
			return
		case f := <-c.out:
			if err := c.writeBatch(w, f); err != nil {
				c.fail(err)
				return
			}
		}
	}
}

// writeBatch writes a frame and those that are queued behind it.
func (c *conn) writeBatch(w *bufio.Writer, f frame) error {
	if c.active.Load() > 1 {
		runtime.Gosched() // lets other calls add their frames
	}
	_ = c.raw.SetWriteDeadline(time.Now().Add(stallTimeout))
	for more := len(c.out); f.kind != 0; more-- {
		_, _ = w.Write(f.appendPrefix(w.AvailableBuffer())) // Flush returns the error
		_, _ = w.Write(f.head)
		_, _ = w.Write(f.body)
		if more == 0 {
			return w.Flush()
		}
		f = <-c.out
	}
	_ = w.Flush()
	return net.ErrClosed
}
