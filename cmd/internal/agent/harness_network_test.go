package agent

import (
	"context"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/sockets"
)

// testNetwork connects the agents of a test. A cut link behaves like a failed switch: packets are lost and connections
// hang, without an error. After healing, connections continue.
type testNetwork struct {
	mu    sync.Mutex
	owner map[string]string          // host:port to agent
	cut   func(from, to string) bool // between two agents
	moved notify.Notifier            // notified when cut changes
}

func newTestNetwork() *testNetwork {
	return &testNetwork{owner: map[string]string{}, cut: func(string, string) bool { return false }}
}

// split cuts the links between the named agents and all others.
func (n *testNetwork) split(names ...string) {
	side := map[string]bool{}
	for _, name := range names {
		side[name] = true
	}
	n.set(func(from, to string) bool { return side[from] != side[to] })
}

// cutBetween cuts one link.
func (n *testNetwork) cutBetween(a, b string) {
	n.set(func(from, to string) bool { return from == a && to == b || from == b && to == a })
}

// cutWANGossip closes the WAN gossip ports of servers to everyone. Their other ports stay open.
func (n *testNetwork) cutWANGossip(servers ...*testAgent) {
	const closed = "a closed port"
	n.mu.Lock()
	for _, a := range servers {
		n.owner[a.node.WAN.Addr().String()] = closed
	}
	n.mu.Unlock()
	n.set(func(_, to string) bool { return to == closed })
}

func (n *testNetwork) heal() { n.set(func(string, string) bool { return false }) }

func (n *testNetwork) set(cut func(from, to string) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut = cut
	n.moved.Notify()
}

// place registers an agent's addresses.
func (n *testNetwork) place(a *testAgent) {
	n.mu.Lock()
	defer n.mu.Unlock()
	name := a.setup.networkName()
	n.owner[a.node.LAN.Addr().String()] = name
	if a.node.WAN != nil {
		n.owner[a.node.WAN.Addr().String()] = name
	}
	if a.config().Server {
		n.owner[a.raftAddr().String()] = name
	}
}

// networkName returns an agent's name on a testNetwork: NODE in dc1, and NODE.DC elsewhere.
func (s setup) networkName() string {
	if s.dc == "" || s.dc == "dc1" {
		return s.name
	}
	return s.name + "." + s.dc
}

// blocked reports whether the link from an agent to an address is cut, and returns a channel that is closed when that
// may change.
func (n *testNetwork) blocked(from, addr string) (bool, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	to, known := n.owner[addr]
	return known && n.cut(from, to), n.moved.Changed()
}

// of returns the network as one agent sees it. It is enough to block the dialing end of each connection.
func (n *testNetwork) of(name string) sockets.Network { return testHost{net: n, name: name} }

type testHost struct {
	sockets.System
	net  *testNetwork
	name string
}

func (h testHost) Dial(ctx context.Context, d *net.Dialer, network, addr string) (net.Conn, error) {
	if !d.Deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, d.Deadline)
		defer cancel()
	}
	for cut, moved := h.net.blocked(h.name, addr); cut; cut, moved = h.net.blocked(h.name, addr) {
		select {
		case <-moved:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	c, err := d.DialContext(ctx, network, addr)
	if err != nil || network != "tcp" {
		return c, err
	}
	return newLinkConn(c, h.net, h.name, addr), nil
}

func (h testHost) ListenUDP(network string, addr *net.UDPAddr) (sockets.UDPConn, error) {
	c, err := h.System.ListenUDP(network, addr)
	return testUDP{c, h}, err
}

// testUDP loses the packets for cut links.
type testUDP struct {
	sockets.UDPConn
	host testHost
}

func (c testUDP) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	if cut, _ := c.host.net.blocked(c.host.name, to.String()); cut {
		return len(b), nil
	}
	return c.UDPConn.WriteToUDPAddrPort(b, to)
}

// linkConn is a connection that hangs while its link is cut.
type linkConn struct {
	net.Conn
	net      *testNetwork
	from, to string
	closed   chan struct{}
	once     sync.Once

	read, write deadline
	held        []byte // read just before the link was cut; used only by the reading goroutine
}

func newLinkConn(c net.Conn, n *testNetwork, from, to string) *linkConn {
	return &linkConn{Conn: c, net: n, from: from, to: to, closed: make(chan struct{})}
}

// pass waits until the link is up.
func (w *linkConn) pass(d *deadline) error {
	for {
		cut, moved := w.net.blocked(w.from, w.to)
		if !cut {
			return nil
		}
		late, reset := d.wait()
		select {
		case <-moved:
		case <-reset:
		case <-late:
			return os.ErrDeadlineExceeded
		case <-w.closed:
			return net.ErrClosed
		}
	}
}

func (w *linkConn) Read(b []byte) (int, error) {
	if err := w.pass(&w.read); err != nil {
		return 0, err
	}
	if len(w.held) > 0 {
		n := copy(b, w.held)
		w.held = w.held[n:]
		return n, nil
	}
	n, err := w.Conn.Read(b)
	if passed := w.pass(&w.read); passed != nil {
		w.held = append(w.held, b[:n]...)
		return 0, passed
	}
	return n, err
}

func (w *linkConn) Write(b []byte) (int, error) {
	if err := w.pass(&w.write); err != nil {
		return 0, err
	}
	return w.Conn.Write(b)
}

func (w *linkConn) Close() error {
	w.once.Do(func() { close(w.closed) })
	return w.Conn.Close()
}

func (w *linkConn) SetDeadline(t time.Time) error {
	w.read.set(t)
	w.write.set(t)
	return w.Conn.SetDeadline(t)
}

func (w *linkConn) SetReadDeadline(t time.Time) error {
	w.read.set(t)
	return w.Conn.SetReadDeadline(t)
}

func (w *linkConn) SetWriteDeadline(t time.Time) error {
	w.write.set(t)
	return w.Conn.SetWriteDeadline(t)
}

// deadline is when a blocked read or write times out. The zero time means never.
type deadline struct {
	mu    sync.Mutex
	at    time.Time
	reset notify.Notifier // notified when the deadline changes
}

func (d *deadline) set(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.at = t
	d.reset.Notify()
}

func (d *deadline) wait() (late <-chan time.Time, reset <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.at.IsZero() {
		late = time.After(time.Until(d.at))
	}
	return late, d.reset.Changed()
}
