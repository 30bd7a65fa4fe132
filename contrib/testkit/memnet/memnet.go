// Package memnet is an IP network in memory, for tests that run in virtual time (testing/synctest).
//
// A [Network] has hosts, and a [Host] has processes. A [Process] implements [sockets.Network]. Faults behave as they do
// on Linux: a cut link loses packets without an error, TCP retransmits with backoff, and the kernel of a paused process
// still accepts connections. Buffers have no limit, so a TCP write never blocks.
package memnet

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// Faults describes what is wrong with the network. The zero value is a healthy LAN. Loopback has no faults.
type Faults struct {
	// Blocks reports whether a packet is dropped. The protocol is "tcp" or "udp". It may be nil.
	Blocks func(protocol string, from, to netip.AddrPort) bool
	// Loss is the share of the other packets that is dropped.
	Loss float64
	// Delay is added to each packet's travel time.
	Delay time.Duration
	// Resets is the share of TCP writes that break their connection instead of arriving.
	Resets float64
}

// Network connects hosts.
type Network struct {
	mu     sync.Mutex // guards everything in this package
	random *rand.Rand
	faults Faults
	hosts  map[netip.Addr]*Host
	conns  map[*tcpConn]struct{} // open, or with data to send
}

// New returns a network without hosts. The seed decides travel times and losses.
func New(seed uint64) *Network {
	return &Network{random: rand.New(rand.NewPCG(seed, 0)), hosts: map[netip.Addr]*Host{}, conns: map[*tcpConn]struct{}{}}
}

// SetFaults replaces the faults.
func (n *Network) SetFaults(f Faults) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults = f
	n.retransmit()
}

// Host is a machine with one address and loopback.
type Host struct {
	net          *Network
	addr         netip.Addr
	off          bool
	lastPort     uint16
	lastListener uint64
	processes    []*Process
	listeners    map[netip.AddrPort]*listener
	udp          map[netip.AddrPort]*udpConn
}

// AddHost adds a host that is powered on.
func (n *Network) AddHost(addr netip.Addr) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &Host{net: n, addr: addr, listeners: map[netip.AddrPort]*listener{}, udp: map[netip.AddrPort]*udpConn{}}
	n.hosts[addr] = h
	return h
}

// PowerOff ends all processes without telling their peers. The host answers nothing until it starts a process.
func (h *Host) PowerOff() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.off = true
	for _, p := range h.processes {
		p.end()
	}
	h.processes = nil
	for c := range h.net.conns {
		if c.process.host == h {
			c.vanished = true
			delete(h.net.conns, c)
		}
	}
}

// Process owns sockets.
type Process struct {
	host    *Host
	dead    bool
	resumed chan struct{} // nil unless paused
	sockets map[socket]struct{}
	sent    Traffic
}

// Traffic counts what a process has written to its sockets, whether it arrived or not.
type Traffic struct {
	Packets int64 // of UDP
	Bytes   int64 // of UDP and TCP, without headers
}

// Sent returns the traffic since the start of the process.
func (p *Process) Sent() Traffic {
	p.host.net.mu.Lock()
	defer p.host.net.mu.Unlock()
	return p.sent
}

type socket interface{ closeLocked() }

// Start starts a process, and powers the host on.
func (h *Host) Start() *Process {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	p := &Process{host: h, sockets: map[socket]struct{}{}}
	h.processes = append(h.processes, p)
	if h.off {
		h.off = false
		h.net.retransmit()
	}
	return p
}

// Kill closes the sockets of the process, as the kernel does when it exits. It can open no others.
func (p *Process) Kill() {
	p.host.net.mu.Lock()
	defer p.host.net.mu.Unlock()
	p.end()
}

func (p *Process) end() {
	p.dead = true
	for s := range p.sockets {
		s.closeLocked()
	}
	p.resume()
}

// Pause blocks each goroutine of the process at its next use of a socket, whatever its deadline. TCP writes return, and
// are sent after Resume.
func (p *Process) Pause() {
	p.host.net.mu.Lock()
	defer p.host.net.mu.Unlock()
	if p.resumed == nil && !p.dead {
		p.resumed = make(chan struct{})
	}
}

// Resume undoes Pause.
func (p *Process) Resume() {
	p.host.net.mu.Lock()
	defer p.host.net.mu.Unlock()
	p.resume()
}

func (p *Process) resume() {
	if p.resumed != nil {
		close(p.resumed)
		p.resumed = nil
		p.host.net.sendHeld(p)
	}
}

// awaitResume releases the lock while the process is paused.
func (p *Process) awaitResume() {
	for p.resumed != nil {
		resumed := p.resumed
		p.host.net.mu.Unlock()
		<-resumed
		p.host.net.mu.Lock()
	}
}

// bind returns the local address for a new socket. taken reports whether an address is in use.
func (p *Process) bind(at netip.AddrPort, taken func(netip.AddrPort) bool) (netip.AddrPort, error) {
	at = netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
	switch {
	case p.dead:
		return at, net.ErrClosed
	case at.Addr() != p.host.addr && !at.Addr().IsLoopback():
		return at, syscall.EADDRNOTAVAIL // there are no wildcard sockets
	case at.Port() != 0 && taken(at):
		return at, syscall.EADDRINUSE
	}
	const first, count = 32768, 28232
	for at.Port() == 0 || taken(at) {
		p.host.lastPort = (p.host.lastPort + 1) % count
		at = netip.AddrPortFrom(at.Addr(), first+p.host.lastPort)
	}
	return at, nil
}

// sourceFor returns the address that packets to a destination come from.
func (h *Host) sourceFor(to netip.Addr) netip.AddrPort {
	if to.IsLoopback() {
		return netip.AddrPortFrom(to, 0)
	}
	return netip.AddrPortFrom(h.addr, 0)
}

// route returns the host that a packet reaches, or nil.
func (h *Host) route(protocol string, from, to netip.AddrPort) *Host {
	target, blocks := h.net.hosts[to.Addr()], h.net.faults.Blocks
	switch {
	case h.off:
		return nil
	case to.Addr().IsLoopback() || target == h:
		return h
	case target == nil || target.off || blocks != nil && blocks(protocol, from, to):
		return nil
	}
	return target
}

// travelTime returns how long one packet takes to another host.
func (h *Host) travelTime(to *Host) time.Duration {
	if to == h {
		return 0
	}
	return h.net.faults.Delay + time.Duration(100+h.net.random.IntN(900))*time.Microsecond
}

// strikes draws whether a fault with this probability hits a packet to another host.
func (h *Host) strikes(to *Host, probability float64) bool {
	return to != h && probability > 0 && h.net.random.Float64() < probability
}

// waiter lets goroutines wait for a change, or until a time.
type waiter struct{ changed chan struct{} }

func (w *waiter) wake() {
	if w.changed != nil {
		close(w.changed)
		w.changed = nil
	}
}

// wait releases the lock until wake is called or the earliest of the times has come. Zero times do not count.
func (w *waiter) wait(mu *sync.Mutex, times ...time.Time) {
	var until time.Time
	for _, t := range times {
		if !t.IsZero() && (until.IsZero() || t.Before(until)) {
			until = t
		}
	}
	if w.changed == nil {
		w.changed = make(chan struct{})
	}
	changed := w.changed
	mu.Unlock()
	defer mu.Lock()
	if until.IsZero() {
		<-changed
		return
	}
	timer := time.NewTimer(time.Until(until))
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	}
}

// due reports whether a time is set and has come.
func due(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// endpoint is what TCP and UDP sockets share.
type endpoint struct {
	waiter
	process                     *Process
	mu                          *sync.Mutex
	protocol                    string
	local, remote               netip.AddrPort
	closed                      bool
	readDeadline, writeDeadline time.Time
}

func (p *Process) endpoint(protocol string, local, remote netip.AddrPort) endpoint {
	return endpoint{process: p, mu: &p.host.net.mu, protocol: protocol, local: local, remote: remote}
}

func (e *endpoint) LocalAddr() net.Addr  { return netAddr(e.protocol, e.local) }
func (e *endpoint) RemoteAddr() net.Addr { return netAddr(e.protocol, e.remote) }

func (e *endpoint) SetDeadline(t time.Time) error {
	_ = e.SetWriteDeadline(t) // never fails
	return e.SetReadDeadline(t)
}

func (e *endpoint) SetReadDeadline(t time.Time) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.readDeadline = t
	e.wake()
	return nil
}

func (e *endpoint) SetWriteDeadline(t time.Time) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.writeDeadline = t
	return nil
}

// usable returns an error if the socket is closed or the deadline has passed.
func (e *endpoint) usable(op string, deadline time.Time) error {
	switch {
	case e.closed:
		return e.fail(op, net.ErrClosed)
	case due(deadline):
		return e.fail(op, os.ErrDeadlineExceeded)
	}
	return nil
}

func (e *endpoint) fail(op string, err error) error { return opError(op, e.protocol, e.remote, err) }

func opError(op, protocol string, at netip.AddrPort, err error) error {
	return &net.OpError{Op: op, Net: protocol, Addr: netAddr(protocol, at), Err: err}
}

func netAddr(protocol string, at netip.AddrPort) net.Addr {
	if protocol == "udp" {
		return net.UDPAddrFromAddrPort(at)
	}
	return net.TCPAddrFromAddrPort(at)
}

func parseAddr(address string) (netip.AddrPort, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return at, fmt.Errorf("memnet needs IP:PORT: %w", err)
	}
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port()), nil
}
