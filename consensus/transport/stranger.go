package transport

import (
	"net"
	"sync"
	"sync/atomic"

	"muster/catalog/admission"
)

// TLS buffers a hello of up to 64 KiB and certificates of up to 256 KiB before it knows the peer. The limit on
// connections applies to each address, so a sender with many addresses could fill the memory with unfinished handshakes.
const (
	// smallHandshake is what a peer may send without room. It fits an agent's handshake, or an enrolment, several times.
	smallHandshake = 16 << 10
	// largeHandshake is about the most memory that one handshake takes.
	largeHandshake = 512 << 10
)

func newHandshakeGate() *admission.Gate {
	return &admission.Gate{Work: "large TLS handshakes", Size: 64 * largeHandshake, PerCaller: 16 * largeHandshake}
}

// strangerConn is a connection whose peer is not known yet. It reads more than smallHandshake only if the mux has room for
// that, and fails otherwise. So nobody waits, and a flood cannot keep out the agents, whose handshakes are small.
type strangerConn struct {
	net.Conn
	mux    *Mux
	source string
	known  atomic.Bool // nothing is counted any more

	mu       sync.Mutex
	received int
	leave    func() // nil while it holds no room
}

// Read implements net.Conn.
func (c *strangerConn) Read(b []byte) (int, error) {
	if c.known.Load() {
		return c.Conn.Read(b)
	}

	n, err := c.Conn.Read(b)
	if refusal := c.count(n); refusal != nil {
		return 0, refusal
	}
	return n, err
}

// count notes received bytes, and takes room when they are too many.
func (c *strangerConn) count(n int) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.received += n
	if c.received <= smallHandshake || c.leave != nil || c.known.Load() {
		return nil
	}

	c.leave, err = c.mux.handshakes.Enter(c.mux.ctx, admission.Caller{Address: c.source}, largeHandshake, 0)
	return err
}

// release ends the counting, because the peer is known or gone.
func (c *strangerConn) release() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.known.Store(true)
	if c.leave != nil {
		c.leave()
		c.leave = nil
	}
}
