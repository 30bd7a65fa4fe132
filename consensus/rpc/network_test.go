package rpc

import (
	"context"
	"net"
	"sync"
)

// cuttableListener is a listener whose connections can be cut all at once.
type cuttableListener struct {
	net.Listener
	mu     sync.Mutex
	conns  map[net.Conn]struct{}
	count  int
	frozen sync.RWMutex // held for writing while the server's connections are frozen
}

func (c *cuttableListener) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	if err == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.conns[conn] = struct{}{}
		c.count++
		conn = &freezableConn{conn, c}
	}
	return conn, err
}

func (c *cuttableListener) cut() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for conn := range c.conns {
		conn.Close()
	}
	clear(c.conns)
}

func (c *cuttableListener) accepted() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.count
}

// freezableConn is a connection that a freeze stops.
type freezableConn struct {
	net.Conn
	listener *cuttableListener
}

func (i *freezableConn) Read(p []byte) (int, error) {
	n, err := i.Conn.Read(p)
	i.listener.frozen.RLock()
	defer i.listener.frozen.RUnlock()
	return n, err
}

func dialTCP(ctx context.Context, _, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}
