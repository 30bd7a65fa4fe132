package memnet

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"muster/catalog/pkg/sockets"
)

// udpBuffer is how many packets wait for a socket's reader. Further ones are dropped.
const udpBuffer = 1024

type udpConn struct {
	endpoint
	packets []packet // in the order of arrival
}

type packet struct {
	data    []byte
	from    netip.AddrPort
	arrives time.Time
	refused bool // an ICMP error instead of data
}

// ListenUDP implements sockets.Network.
func (p *Process) ListenUDP(_ string, address *net.UDPAddr) (sockets.UDPConn, error) {
	c, err := p.openUDP(address.AddrPort(), netip.AddrPort{})
	if err != nil {
		return nil, err
	}
	return c, nil
}

func (p *Process) dialUDP(to netip.AddrPort) (net.Conn, error) {
	c, err := p.openUDP(p.host.sourceFor(to.Addr()), to)
	if err != nil {
		return nil, err
	}
	return c, nil
}

func (p *Process) openUDP(local, remote netip.AddrPort) (*udpConn, error) {
	p.host.net.mu.Lock()
	defer p.host.net.mu.Unlock()
	local, err := p.bind(local, func(at netip.AddrPort) bool { return p.host.udp[at] != nil })
	if err != nil {
		return nil, opError("listen", "udp", local, err)
	}
	c := &udpConn{endpoint: p.endpoint("udp", local, remote)}
	p.host.udp[local], p.sockets[c] = c, struct{}{}
	return c, nil
}

func (c *udpConn) ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		c.process.awaitResume()
		if err := c.usable("read", c.readDeadline); err != nil {
			return 0, netip.AddrPort{}, err
		}
		var next time.Time
		if len(c.packets) > 0 {
			next = c.packets[0].arrives
		}
		if due(next) {
			p := c.packets[0]
			c.packets = c.packets[1:]
			if p.refused {
				return 0, p.from, c.fail("read", syscall.ECONNREFUSED)
			}
			return copy(b, p.data), p.from, nil
		}
		c.wait(c.mu, next, c.readDeadline)
	}
}

func (c *udpConn) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.process.awaitResume()
	if err := c.usable("write", c.writeDeadline); err != nil {
		return 0, err
	}
	c.process.sent.Packets++
	c.process.sent.Bytes += int64(len(b))
	h := c.process.host
	to = netip.AddrPortFrom(to.Addr().Unmap(), to.Port())
	target := h.route("udp", c.local, to)
	if target == nil || h.strikes(target, h.net.faults.Loss) {
		return len(b), nil
	}
	arrives := time.Now().Add(h.travelTime(target))
	switch receiver := target.udp[to]; {
	case receiver != nil && (!receiver.remote.IsValid() || receiver.remote == c.local):
		receiver.deliver(packet{data: bytes.Clone(b), from: c.local, arrives: arrives})
	case c.remote.IsValid() && target.route("udp", to, c.local) != nil:
		c.deliver(packet{refused: true, from: to, arrives: arrives.Add(target.travelTime(h))})
	}
	return len(b), nil
}

func (c *udpConn) deliver(p packet) {
	if len(c.packets) >= udpBuffer {
		return
	}
	i := len(c.packets)
	for i > 0 && c.packets[i-1].arrives.After(p.arrives) {
		i--
	}
	c.packets = slices.Insert(c.packets, i, p)
	c.wake()
}

func (c *udpConn) Read(b []byte) (int, error) {
	n, _, err := c.ReadFromUDPAddrPort(b)
	return n, err
}

func (c *udpConn) Write(b []byte) (int, error) { return c.WriteToUDPAddrPort(b, c.remote) }

func (c *udpConn) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := c.ReadFromUDPAddrPort(b)
	return n, net.UDPAddrFromAddrPort(from), err
}

func (c *udpConn) WriteTo(b []byte, to net.Addr) (int, error) {
	return c.WriteToUDPAddrPort(b, to.(*net.UDPAddr).AddrPort())
}

func (c *udpConn) SetReadBuffer(int) error { return nil }

func (c *udpConn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closeLocked()
	return nil
}

func (c *udpConn) closeLocked() {
	if !c.closed {
		c.closed = true
		delete(c.process.host.udp, c.local)
		delete(c.process.sockets, c)
		c.wake()
	}
}
