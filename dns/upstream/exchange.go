package upstream

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"time"

	"muster/dns/internal/wire"
)

const (
	// maxReply is the longest UDP reply that is read. Some upstreams send more than we announce.
	maxReply = 4096
	// maxMisses is how many mismatched packets make a query switch to TCP, where an off-path attacker cannot forge
	// replies.
	maxMisses = 3
)

var (
	errMaybeForged  = errors.New("reply over UDP may be forged")
	errMismatch     = errors.New("reply over TCP does not belong to the query")
	errTruncatedTCP = errors.New("reply over TCP is cut short")
)

// exchange is one query to one upstream.
type exchange struct {
	*Resolver
	to      *upstream
	timeout time.Duration // per transport
	// late is called when the reply is late, and with urgent set when half of the timeout has passed. It may be nil.
	late func(urgent bool)

	untested bool // silence may mean that the upstream drops EDNS, and the question can do without

	udp     *socket       // nil until it is connected
	query   []byte        // as sent over UDP
	overdue bool          // no reply over UDP came within the timeout
	rtt     time.Duration // of the reply over UDP
	misses  int           // packets that were no reply to the query
	noEDNS  []byte        // the query without EDNS, once it has been sent as a retry
	refused bool          // the upstream has rejected the query with EDNS
}

// ask queries over UDP, and again over TCP if the reply is truncated or may be forged. If TCP fails, it returns a
// truncated reply rather than none. The caller closes x.udp.
func (x *exchange) ask(ctx context.Context, q Question) (Reply, error) {
	mode := x.to.edns.mode(time.Now())
	edns := q.do || mode != ednsOff
	x.untested = !q.do && mode == ednsUnknown
	msg, err := x.overUDP(ctx, q.query(true, edns))
	if err != nil && !errors.Is(err, errMaybeForged) {
		return Reply{}, err
	}
	return x.complete(ctx, q, msg)
}

// complete turns the reply over UDP into the result of ask. msg is nil if that reply may be forged.
func (x *exchange) complete(ctx context.Context, q Question, msg []byte) (Reply, error) {
	edns := hasOPT(x.query)
	fellBack := x.noEDNS != nil && (msg == nil || matches(x.noEDNS, msg))
	if fellBack && msg != nil && !x.refused && !x.overdue {
		x.testEDNS(x.to, q, x.timeout)
	}
	if msg == nil || isTruncated(msg) {
		whole, failed := x.overTCP(ctx, q.query(true, edns && !fellBack))
		switch {
		case failed == nil:
			msg = whole
		case msg == nil || ctx.Err() != nil:
			return Reply{}, failed
		}
	}
	if !edns || fellBack && x.refused { // a server without EDNS cannot have validated anything
		msg[3] &^= wire.BitAD
	}
	if isTruncated(msg) {
		return readTruncated(msg, q)
	}
	return readReply(msg, q)
}

// overTCP queries on a new connection.
func (x *exchange) overTCP(ctx context.Context, query []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, x.timeout)
	defer cancel()
	conn, err := x.connect(ctx, "tcp")
	if err != nil {
		return nil, err
	}
	defer conn.close()
	if _, err := conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(query))), query...)); err != nil {
		return nil, err
	}
	var size [2]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return nil, err
	}
	reply := make([]byte, binary.BigEndian.Uint16(size[:]))
	if _, err := io.ReadFull(conn, reply); err != nil {
		return nil, err
	}
	if !matches(query, reply) {
		x.metrics.Tried("mismatch")
		return nil, errMismatch
	}
	x.replied()
	if isTruncated(reply) {
		return nil, errTruncatedTCP
	}
	return reply, nil
}

// replied records a reply of any kind. An overdue one does not count, or a slow upstream would come first again.
func (x *exchange) replied() {
	if !x.overdue {
		x.heard(x.to)
	}
}

// overUDP sends a query and waits for the matching reply. Packets get lost, so it sends the query again when the reply
// is late, and when half of the timeout has passed.
//
// The socket is connected for this query alone, so the kernel picks a random port and drops packets from other sources.
// The caller closes x.udp.
func (x *exchange) overUDP(ctx context.Context, query []byte) ([]byte, error) {
	conn, err := x.connect(ctx, "udp")
	if err != nil {
		return nil, err
	}
	x.udp, x.query = conn, query
	begun := time.Now()
	delay := x.delay(x.to, x.timeout)
	if x.untested {
		delay = min(max(delay, ednsTimeout), x.timeout/2)
	}
	if _, err := conn.Write(query); err != nil {
		return nil, err
	}
	for wait := delay; ; {
		reply, err := x.receive(ctx, conn, query, begun.Add(wait))
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			x.rtt = time.Since(begun)
			if err == nil {
				conn.pool = &x.idle
			}
			return reply, err
		}
		if wait == x.timeout {
			x.overdue = true
			x.to.edns.timedOut()
			return nil, err
		}
		urgent := wait >= x.timeout/2
		if x.late != nil {
			x.late(urgent)
		}
		if err := x.resend(conn, query, urgent); err != nil {
			return nil, err
		}
		if wait = x.timeout / 2; urgent {
			wait = x.timeout
		}
	}
}

// resend sends a query again whose reply is late. An untested or refusing upstream gets it without EDNS.
func (x *exchange) resend(conn net.Conn, query []byte, urgent bool) error {
	if x.untested || x.refused {
		return x.sendWithoutEDNS(conn, query)
	}
	if !urgent && !x.to.hedges.spend() {
		return nil
	}
	x.metrics.Hedged()
	_, err := conn.Write(query)
	return err
}

// receive waits until a deadline for the reply to a query, or to its retry without EDNS.
func (x *exchange) receive(ctx context.Context, conn net.Conn, query []byte, deadline time.Time) ([]byte, error) {
	if err := conn.SetReadDeadline(deadline); err != nil {
		return nil, err
	}
	buf := x.buffers.Get().(*[maxReply]byte)
	defer x.buffers.Put(buf)
	for ctx.Err() == nil { // the end of ctx sets a deadline too, which the one above may have replaced
		n, err := conn.Read(buf[:])
		got := buf[:n]
		switch {
		case ctx.Err() != nil:
		case err != nil:
			return nil, err
		case x.noEDNS != nil && matches(x.noEDNS, got):
			x.replied()
			if x.refused {
				x.turnOffEDNS(x.to)
			}
			return bytes.Clone(got), nil
		case !matches(query, got):
			x.metrics.Tried("mismatch")
			if x.misses++; x.misses == maxMisses {
				return nil, errMaybeForged
			}
		case hasOPT(query) && refusesEDNS(got):
			x.replied()
			if !x.refused {
				x.refused = true
				if err := x.sendWithoutEDNS(conn, query); err != nil {
					return nil, err
				}
			}
		default:
			x.replied()
			if hasOPT(query) {
				x.to.edns.answered()
			}
			return bytes.Clone(got), nil
		}
	}
	return nil, ctx.Err()
}

// sendWithoutEDNS sends the query again without OPT. It has a new ID, which tells the two replies apart.
func (x *exchange) sendWithoutEDNS(conn net.Conn, query []byte) error {
	if x.noEDNS == nil {
		x.noEDNS = withoutOPT(query)
		for bytes.Equal(x.noEDNS[:2], query[:2]) {
			_, _ = rand.Read(x.noEDNS[:2]) // never fails
		}
	}
	_, err := conn.Write(x.noEDNS)
	return err
}
