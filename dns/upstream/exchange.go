package upstream

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"time"

	"muster/metrics"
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

// exchanger sends one query to one upstream.
type exchanger struct {
	timeout time.Duration // per transport
	loops   *loopDetector
	log     *slog.Logger
	metrics *metrics.Recursor
}

// ask queries over UDP, and again over TCP if the reply is truncated or may be forged. If TCP fails, it returns a
// truncated reply rather than none. rtt is the duration of the UDP exchange.
func (x *exchanger) ask(ctx context.Context, u *upstream, q Question) (f Reply, rtt time.Duration, err error) {
	begun := time.Now()
	msg, noEDNS, err := x.overUDP(ctx, u, q)
	rtt = time.Since(begun)
	if err == nil && !isTruncated(msg) {
		f, err = readReply(msg, q)
		return f, rtt, err
	}
	if err != nil && !errors.Is(err, errMaybeForged) {
		return Reply{}, rtt, err
	}
	whole, failed := x.overTCP(ctx, u, q, noEDNS)
	switch {
	case failed == nil:
		f, err = readReply(whole, q)
	case err == nil && ctx.Err() == nil:
		f, err = readTruncated(msg, q)
	default:
		err = failed
	}
	return f, rtt, err
}

// overTCP queries on a new connection. If the reply changes the letter case, the upstream gets lower-case names from
// then on.
func (x *exchanger) overTCP(ctx context.Context, u *upstream, q Question, noEDNS bool) ([]byte, error) {
	query := q.query(!u.folds.Load(), !noEDNS && u.edns.mode(time.Now()) != ednsOff)
	conn, closeConn, err := x.dial(ctx, "tcp", u)
	if err != nil {
		return nil, err
	}
	defer closeConn()
	defer x.loops.add(query, u)()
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
	switch matchReply(query, reply) {
	case mismatch:
		x.metrics.Tried("mismatch")
		return nil, errMismatch
	case otherCase:
		u.folds.Store(true)
	}
	if isTruncated(reply) {
		return nil, errTruncatedTCP
	}
	return reply, nil
}

// dial connects to an upstream. The socket works until the timeout, the end of ctx or the call of closeConn.
func (x *exchanger) dial(ctx context.Context, network string, u *upstream) (conn net.Conn, closeConn func(), err error) {
	deadline := time.Now().Add(x.timeout)
	conn, err = (&net.Dialer{Deadline: deadline}).DialContext(ctx, network, u.addr.String())
	if err != nil {
		return nil, nil, err
	}
	if err := conn.SetDeadline(deadline); err != nil {
		_ = conn.Close()
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	return conn, func() {
		stop()
		_ = conn.Close()
	}, nil
}
