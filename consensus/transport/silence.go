package transport

import (
	"errors"
	"syscall"
	"time"
)

// LimitSilence makes the connection fail if sent data stays unacknowledged for longer than limit.
func (c *conn) LimitSilence(limit time.Duration) error { return setUserTimeout(c.raw, limit) }

// FellSilent reports whether the connection failed because of that limit.
func (c *conn) FellSilent() bool { return c.timedOut.Load() }

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil && errors.Is(err, syscall.ETIMEDOUT) {
		c.timedOut.Store(true)
	}
	return n, err
}
