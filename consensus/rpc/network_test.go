package rpc

import (
	"context"
	"net"
	"net/netip"
	"sync"

	"muster/catalog/pkg/sockets"
	"muster/contrib/testkit/memnet"
)

// inMemory returns a network for tests in virtual time. All its users are on one host, so nothing takes time.
func inMemory() sockets.Network {
	return memnet.New(1).AddHost(netip.MustParseAddr("192.0.2.1")).Start()
}

func (c *cluster) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	return c.net.Dial(ctx, &net.Dialer{}, "tcp", addr)
}

// faultyListener is a listener whose connections can be cut or frozen.
type faultyListener struct {
	net.Listener
	mu     sync.Mutex
	conns  map[net.Conn]struct{}
	count  int
	thawed chan struct{} // nil until freeze is called
}

func (l *faultyListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns[conn] = struct{}{}
	l.count++
	return &freezableConn{conn, l}, nil
}

// cut closes all accepted connections.
func (l *faultyListener) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for conn := range l.conns {
		conn.Close()
	}
	clear(l.conns)
}

// freeze blocks all reads of the server until thaw is called.
func (l *faultyListener) freeze() (thaw func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	thawed := make(chan struct{})
	l.thawed = thawed
	return func() { close(thawed) }
}

func (l *faultyListener) accepted() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count
}

type freezableConn struct {
	net.Conn
	listener *faultyListener
}

func (c *freezableConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.listener.mu.Lock()
	thawed := c.listener.thawed
	c.listener.mu.Unlock()
	if thawed != nil {
		<-thawed
	}
	return n, err
}
