// Package sockets is where an agent opens its TCP and UDP sockets. A test replaces the host's network with one in memory.
package sockets

import (
	"context"
	"net"
	"net/netip"
	"time"
)

// Network opens sockets. Its methods are safe for concurrent use. Addresses of sockets are *net.TCPAddr or *net.UDPAddr.
type Network interface {
	// Dial is d.DialContext. It honours the dialer's timeout, deadline and control functions.
	Dial(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error)
	// Listen is net.Listen. The accepted connections have the method CloseRead, like those of TCP.
	Listen(network, address string) (net.Listener, error)
	// ListenUDP is net.ListenUDP.
	ListenUDP(network string, address *net.UDPAddr) (UDPConn, error)
}

// UDPConn is the part of *net.UDPConn that needs no file descriptor.
type UDPConn interface {
	net.PacketConn
	ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error)
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
	SetReadBuffer(bytes int) error
}

// SilenceLimiter is a connection that offers the socket option TCP_USER_TIMEOUT as a method.
type SilenceLimiter interface {
	// LimitSilence makes the connection fail with ETIMEDOUT if sent data stays unacknowledged for longer than limit.
	LimitSilence(limit time.Duration) error
}

// ListenerTable is a network that shows its host's listening sockets, as the kernel does for [System].
type ListenerTable interface {
	// InterfaceAddrs is net.InterfaceAddrs.
	InterfaceAddrs() ([]net.Addr, error)
	// ListenerAt identifies the socket that accepts connections to an address of the host. 0 means none.
	ListenerAt(netip.AddrPort) uint64
}

// OrSystem returns n, or the host's network if n is nil.
func OrSystem(n Network) Network {
	if n == nil {
		return System{}
	}
	return n
}

// System is the host's network.
type System struct{}

// Dial implements Network.
func (System) Dial(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
	return d.DialContext(ctx, network, address)
}

// Listen implements Network.
func (System) Listen(network, address string) (net.Listener, error) {
	return net.Listen(network, address)
}

// ListenUDP implements Network.
func (System) ListenUDP(network string, address *net.UDPAddr) (UDPConn, error) {
	c, err := net.ListenUDP(network, address)
	if err != nil {
		return nil, err
	}
	return c, nil
}
