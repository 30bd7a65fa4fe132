package rpc

import (
	"context"
	"fmt"
	"net"
	"sync"
	"syscall"
)

// network is where a test's servers listen and its agents dial.
type network interface {
	listen() (net.Listener, error)
	dial(ctx context.Context, dc, addr string) (net.Conn, error)
}

// loopback is real TCP.
type loopback struct{}

func (loopback) listen() (net.Listener, error) { return net.Listen("tcp", "127.0.0.1:0") }

func (loopback) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// memoryNet is an in-memory network, for tests in virtual time. All listeners must be created before the first dial.
type memoryNet map[string]*memoryListener

func (n memoryNet) listen() (net.Listener, error) {
	l := &memoryListener{
		addr:  &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8300 + len(n)},
		conns: make(chan net.Conn), closed: make(chan struct{}),
	}
	n[l.addr.String()] = l
	return l, nil
}

func (n memoryNet) dial(_ context.Context, _, addr string) (net.Conn, error) {
	if l := n[addr]; l != nil {
		// net.Pipe has no buffer. The pumps between two pipes act as socket buffers.
		client, a := net.Pipe()
		b, server := net.Pipe()
		select {
		case l.conns <- server:
			go pump(a, b)
			go pump(b, a)
			return client, nil
		case <-l.closed:
		}
	}
	return nil, fmt.Errorf("dial %s: %w", addr, syscall.ECONNREFUSED)
}

// pump copies src to dst through a buffer, and then closes dst.
func pump(dst, src net.Conn) {
	chunks := make(chan []byte, 256)
	go func() {
		defer close(chunks)
		for {
			b := make([]byte, 4096)
			n, err := src.Read(b)
			if err != nil {
				return
			}
			chunks <- b[:n]
		}
	}()
	for b := range chunks {
		_, _ = dst.Write(b) // fails once the receiver has closed; the rest is discarded
	}
	dst.Close()
}

type memoryListener struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *memoryListener) Addr() net.Addr { return l.addr }

func (l *memoryListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *memoryListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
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
