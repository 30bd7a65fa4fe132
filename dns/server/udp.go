package server

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	mdns "github.com/miekg/dns"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"muster/catalog/pkg/sockets"
	"muster/dns"
	"muster/dns/internal/wire"
)

const (
	// maxQuery is the longest query that is read. Real queries are far shorter.
	maxQuery = 4096
	// receiveBuffer is the SO_RCVBUF size. It keeps a burst from being lost while the worker waits for a processor.
	receiveBuffer = 1 << 20
	// maxSpare is how many goroutines may wait for a query on the slow path. They can take one full batch.
	maxSpare = 64
)

// udpSocket is a UDP socket with its read loop.
type udpSocket interface {
	// serve reads and answers queries until wake is called.
	serve(w *udpWorker)
	// wake ends serve. Replies may still be written.
	wake()
	close()
	// File returns a copy of the socket.
	File() (*os.File, error)
}

// udpWorker answers the queries of one socket from its cache, on one goroutine. Each query on the slow path gets
// another goroutine.
type udpWorker struct {
	s       *Server
	cache   *dns.Cache
	readers *udpReaders
}

// udpReaders are the goroutines that use the UDP sockets of one address.
type udpReaders struct {
	// busy counts the workers, and the queries on the slow path. A socket must stay open until it is 0. Replies are sent
	// by the number of the descriptor, and after a close that number may belong to any other file.
	busy    sync.WaitGroup
	stopped atomic.Bool // the address is given up
}

// retryRead is [Server.retryRead] for a socket that may be given up.
func (w *udpWorker) retryRead(err error) bool {
	return !w.readers.stopped.Load() && w.s.retryRead("udp", err)
}

// answerable reports whether a packet is a query. It counts others as dropped.
func (w *udpWorker) answerable(query []byte) bool {
	head, ok := wire.ReadHeader(query)
	if !ok || head.Response {
		w.s.metrics.Dropped()
		return false
	}
	return true
}

// slow answers a copy of the query on another goroutine. If the queue is full, it sheds the query itself.
func (w *udpWorker) slow(reply dns.ResponseWriter, query []byte) {
	if w.cache.ForContainers {
		reply = containerReply{reply}
	}

	m := w.s.misses.enter(w.cache.Missed())
	if !m.hasSlot {
		w.s.serveMiss(m, reply, query)
		return
	}
	w.readers.busy.Add(1)
	q := slowQuery{m, reply, bytes.Clone(query), w.readers}
	select {
	case w.s.handOver <- q:
	default:
		w.s.running.Go(func() { w.s.serveSlow(q) })
	}
}

// slowQuery is a UDP query for the slow path.
type slowQuery struct {
	miss    *miss
	reply   dns.ResponseWriter
	msg     []byte
	readers *udpReaders
}

// serveSlow answers a query, and then waits for more unless enough goroutines do. A new goroutine has to grow its
// stack several times on the way to a recursor.
func (s *Server) serveSlow(q slowQuery) {
	for ok := true; ok; q, ok = s.nextSlow() {
		s.serveMiss(q.miss, q.reply, q.msg)
		q.readers.busy.Done()
	}
}

func (s *Server) nextSlow() (q slowQuery, ok bool) {
	defer s.spare.Add(-1)
	if s.spare.Add(1) > maxSpare {
		return q, false
	}
	select {
	case q = <-s.handOver:
		return q, true
	case <-s.closing:
		return q, false
	}
}

// listenSingle opens a socket that is read one packet at a time. It works on every system.
func listenSingle(network string, addr netip.AddrPort) (udpSocket, error) {
	config := net.ListenConfig{Control: shareAddress}
	c, err := config.ListenPacket(context.Background(), network, addr.String())
	if err != nil {
		return nil, err
	}
	return adoptSingle(c.(*net.UDPConn))
}

// enablePacketInfo makes the kernel report each packet's destination address. On a host with several addresses, the
// reply must leave from that one.
func enablePacketInfo(c *net.UDPConn, a netip.Addr) error {
	if a.Is4() {
		return ipv4.NewPacketConn(c).SetControlMessage(ipv4.FlagDst|ipv4.FlagInterface, true)
	}
	return ipv6.NewPacketConn(c).SetControlMessage(ipv6.FlagDst|ipv6.FlagInterface, true)
}

// singleSocket is a socket that is read one packet at a time.
type singleSocket struct {
	sockets.UDPConn
	wildcard *net.UDPConn // the same socket if it is bound to all addresses; see enablePacketInfo
}

func (c singleSocket) wake()  { _ = c.SetReadDeadline(time.Unix(1, 0)) }
func (c singleSocket) close() { _ = c.Close() }

// File implements udpSocket.
func (c singleSocket) File() (*os.File, error) { return fileOf(c.UDPConn) }

// read receives a packet, and returns the writer for its reply.
func (c singleSocket) read(msg []byte, h *dns.Handler) (n int, reply *udpReply, err error) {
	reply = &udpReply{h: h, socket: c}
	if c.wildcard == nil {
		n, reply.to, err = c.ReadFromUDPAddrPort(msg)
	} else if n, reply.session, err = mdns.ReadFromSessionUDP(c.wildcard, msg); err == nil {
		reply.to = reply.session.RemoteAddr().(*net.UDPAddr).AddrPort()
	}
	return n, reply, err
}

func (c singleSocket) serve(w *udpWorker) {
	msg := make([]byte, maxQuery)
	for {
		n, reply, err := c.read(msg, w.s.Handler)
		if err != nil {
			if !w.retryRead(err) {
				return
			}
			continue
		}
		w.cache.Begin()
		size, ok := w.cache.Answer(msg, n, reply.Client())
		w.cache.End()
		w.cache.FlushMetrics()
		switch {
		case size > 0:
			if err := reply.Write(w.cache.Reply(msg, size)); err != nil {
				w.s.log.Debug("dns reply not sent", "client", reply.Client(), "error", err)
			}
		case !ok && w.answerable(msg[:n]):
			w.slow(reply, msg[:n])
		}
	}
}

// udpReply is the ResponseWriter for one packet of a singleSocket.
type udpReply struct {
	h       *dns.Handler
	socket  singleSocket
	to      netip.AddrPort
	session *mdns.SessionUDP // only for a wildcard socket
}

func (w *udpReply) UDP() bool { return true }

func (w *udpReply) Client() netip.Addr { return w.to.Addr().Unmap() }

func (w *udpReply) Write(reply []byte) error {
	err := w.send(reply)
	if errors.Is(err, syscall.EMSGSIZE) {
		if size := w.h.Truncate(reply, w.Client()); size > 0 {
			err = w.send(reply[:size])
		}
	}
	return err
}

func (w *udpReply) send(reply []byte) (err error) {
	if w.session != nil {
		_, err = mdns.WriteToSessionUDP(w.socket.wildcard, reply, w.session)
	} else {
		_, err = w.socket.WriteToUDPAddrPort(reply, w.to)
	}
	return err
}

// addrOf returns the IP address of a socket address.
func addrOf(a net.Addr) netip.Addr {
	switch a := a.(type) {
	case *net.UDPAddr:
		return a.AddrPort().Addr().Unmap()
	case *net.TCPAddr:
		return a.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}

// adoptSingle is listenSingle for a socket that is already bound.
func adoptSingle(c *net.UDPConn) (udpSocket, error) {
	s := singleSocket{UDPConn: c}
	if addr := addrOf(c.LocalAddr()); addr.IsUnspecified() {
		s.wildcard = c
		if err := enablePacketInfo(c, addr); err != nil {
			_ = c.Close()
			return nil, err
		}
	}
	_ = c.SetReadBuffer(receiveBuffer) // the kernel may grant less
	return s, nil
}
