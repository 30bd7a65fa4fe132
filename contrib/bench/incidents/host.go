package incidents

import (
	"context"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"time"

	"muster/catalog/pkg/sockets"
)

// host is the network in which real probes meet the instances of a world. Each instance has a port on loopback.
type host struct {
	sockets.Network // nil, because probes do not listen
	began           time.Time

	mu    sync.Mutex
	world *world
}

func newHost(in *Incident) *host { return &host{began: time.Now(), world: newWorld(in)} }

func (h *host) now() time.Duration { return start + time.Since(h.began) }

func addressOf(instance int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(instance+1))
}

func instanceAt(at netip.AddrPort) int { return int(at.Port()) - 1 }

// InterfaceAddrs implements [sockets.ListenerTable].
func (*host) InterfaceAddrs() ([]net.Addr, error) { return nil, nil }

// ListenerAt implements [sockets.ListenerTable].
func (h *host) ListenerAt(at netip.AddrPort) uint64 {
	return h.world.instances[instanceAt(at)].socketAt(h.now())
}

// Dial implements [sockets.Network].
func (h *host) Dial(_ context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}

	// The first dial starts the timer of the listener watch. Without this pause, each fifth look would come at the same
	// instant as a regular probe. The scheduler would then decide their order, and the figures would vary from run to run.
	time.Sleep(time.Microsecond)
	if err := d.Control(network, address, nil); err != nil { // it tells the listener watch of the address
		return nil, err
	}

	h.mu.Lock()
	got, took := h.world.probe(instanceAt(at), h.now())
	h.mu.Unlock()

	if got == refused {
		time.Sleep(took)
		return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
	}

	c := &conn{to: at, reply: got, takes: took}
	c.open, c.close = context.WithCancel(context.Background())
	return c, nil
}

var responses = map[reply]string{
	ok:          "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n",
	unavailable: "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n",
}

// conn is the connection of one probe, whose fate is already known.
type conn struct {
	net.Conn // nil, because a plain HTTP probe calls only the methods below

	to       netip.AddrPort
	reply    reply
	takes    time.Duration
	response io.Reader // nil until it has arrived

	open  context.Context
	close context.CancelFunc
}

func (c *conn) LocalAddr() net.Addr  { return c.RemoteAddr() }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.to) }

func (c *conn) Write(request []byte) (int, error) { return len(request), nil }

func (c *conn) Read(p []byte) (int, error) {
	if c.response == nil {
		select {
		case <-time.After(c.takes):
			c.response = strings.NewReader(responses[c.reply])
		case <-c.open.Done():
			return 0, net.ErrClosed
		}
	}

	if c.reply == reset {
		return 0, &net.OpError{Op: "read", Net: "tcp", Err: syscall.ECONNRESET}
	}
	return c.response.Read(p)
}

func (c *conn) Close() error {
	c.close()
	return nil
}
