package dns

import (
	"net/netip"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// batch is the state of a worker that reads a socket in batches.
type batch struct {
	*udpWorker
	*batchSocket
	*packets
	used    int   // packets received by the last poll
	first   int   // first packet whose reply is not sent yet
	watched bool  // the socket is registered with epoll
	err     error // error of the last poll
}

// serve reads and answers queries a batch at a time.
func (c *batchSocket) serve(w *udpWorker) {
	b := &batch{udpWorker: w, batchSocket: c, packets: newPackets(c.wildcard), used: batchSize}
	raw, err := c.epoll.SyscallConn()
	turn := b.poll // allocate the closure once
	for err == nil || w.s.retryRead("udp", err) {
		if err = raw.Read(turn); err == nil {
			err, b.err = b.err, nil
		}
	}
}

// busyBatch is the batch size from which it pays to remove the socket from epoll and add it again later.
const busyBatch = 8

// poll reads the waiting packets, answers them and sends the replies. It returns false if there are none. The runtime
// then calls it again when a packet arrives.
func (b *batch) poll(epoll uintptr) bool {
	b.rearm(b.used)
	b.used = 0
	n, errno := b.receive(b.fd)
	switch {
	case errno == unix.EAGAIN:
		b.cache.Idle()
		if b.watched {
			return false
		}
		b.err = b.setWatched(epoll, true) // epoll reports packets that arrived in between
		b.watched = b.err == nil
		return !b.watched
	case errno != 0:
		if errno != unix.EINTR {
			b.err = errno
		}
		return true
	case b.watched && n >= busyBatch:
		b.err = b.setWatched(epoll, false)
		b.watched = b.err != nil
	}
	b.used, b.first = n, 0
	b.cache.Begin()
	for i := range n {
		b.handle(i)
	}
	b.flush(n)
	b.cache.End()
	runtime.Gosched() // under load this goroutine never blocks, so it has to yield
	return true
}

// handle answers packet i from the cache, or passes it to the slow path.
func (b *batch) handle(i int) {
	query, client := b.query(i), b.client(i)
	size, ok := b.cache.Answer(b.messages[i][:], len(query), client)
	if size > UDPSize {
		b.sendLarge(i, b.cache.Reply(nil, size))
		return
	}
	if size > 0 {
		b.setReply(i, size)
		return
	}
	b.flush(i)
	b.first = i + 1
	if !ok && b.answerable(query) {
		b.s.slots <- struct{}{}
		b.slow(&packetReply{h: b.s.Handler, batchSocket: b.batchSocket, client: client, to: b.replyAddr(i)}, query)
	}
}

// sendLarge sends a reply that does not fit the packet's own buffer.
func (b *batch) sendLarge(i int, reply []byte) {
	b.flush(i)
	b.vec[i].Base = &reply[0]
	b.setReply(i, len(reply))
	b.flush(i + 1)
	b.vec[i].Base = &b.messages[i][0]
}

// flush sends the replies to the packets [first, end).
func (b *batch) flush(end int) {
	for full := 0; b.first < end; {
		n, errno := b.send(b.fd, b.first, end)
		switch {
		case errno == 0, errno == unix.EINTR:
		case errno == unix.EAGAIN && full < maxSendWaits:
			full++
			b.waitWritable()
		case errno == unix.EMSGSIZE && b.truncate(b.first): // retry with the shorter reply
		default: // the error concerns the first packet
			b.s.log.Debug("dns reply not sent", "client", b.client(b.first), "error", errno)
			n = 1
		}
		b.first += n
	}
}

// truncate shortens reply i to the path MTU, and reports whether it can be sent again.
func (b *batch) truncate(i int) bool {
	size := b.s.Truncate(unsafe.Slice(b.vec[i].Base, b.vec[i].Len), b.client(i))
	if size > 0 {
		b.vec[i].SetLen(size)
	}
	return size > 0
}

// packetReply is the ResponseWriter for one packet of a batch.
type packetReply struct {
	h *Handler
	*batchSocket
	client netip.Addr
	to     replyAddr
}

func (w *packetReply) UDP() bool { return true }

func (w *packetReply) Client() netip.Addr { return w.client }

func (w *packetReply) Write(reply []byte) error {
	for full := 0; ; {
		switch errno := w.to.send(w.fd, reply); {
		case errno == 0:
			return nil
		case errno == unix.EINTR:
		case errno == unix.EAGAIN && full < maxSendWaits:
			full++
			w.waitWritable()
		case errno == unix.EMSGSIZE:
			size := w.h.Truncate(reply, w.client)
			if size == 0 {
				return errno
			}
			reply = reply[:size]
		default:
			return errno
		}
	}
}
