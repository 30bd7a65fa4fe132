package upstream

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"github.com/miekg/dns"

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
	connect func(ctx context.Context, network, address string) (net.Conn, error)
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
	dialing, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	conn, err = x.connect(dialing, network, u.addr.String())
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

// overUDP sends a query and waits for the matching reply. noEDNS reports that the reply is to the query without EDNS.
//
// Each query gets a new connected socket, so the kernel picks a random port and drops packets from other sources. A
// socket pool would save two system calls per cache miss, but give forgers fixed ports.
func (x *exchanger) overUDP(ctx context.Context, u *upstream, q Question) (reply []byte, noEDNS bool, err error) {
	mode := u.edns.mode(time.Now())
	query := q.query(!u.folds.Load(), mode != ednsOff)
	conn, closeConn, err := x.dial(ctx, "udp", u)
	if err != nil {
		return nil, false, err
	}
	defer closeConn()
	defer x.loops.add(query, u)()
	if _, err := conn.Write(query); err != nil {
		return nil, false, err
	}
	t := &udpExchange{exchanger: x, conn: conn, upstream: u, query: query, mode: mode, until: time.Now().Add(x.timeout)}
	return t.receive()
}

// udpExchange is a UDP query that is waiting for its reply.
type udpExchange struct {
	*exchanger
	conn     net.Conn
	upstream *upstream
	mode     ednsMode
	until    time.Time
	query    []byte
	retry    []byte // the retry without EDNS, once it has been sent
	refused  bool   // the upstream rejected the query with EDNS
}

// receive waits for a matching reply.
func (t *udpExchange) receive() (reply []byte, noEDNS bool, err error) {
	if t.mode == ednsUnknown {
		if err := t.conn.SetReadDeadline(time.Now().Add(min(ednsTimeout, t.timeout/2))); err != nil {
			return nil, false, err
		}
	}
	buf := make([]byte, maxReply)
	for misses := 0; misses < maxMisses; {
		n, err := t.conn.Read(buf)
		late := errors.Is(err, os.ErrDeadlineExceeded)
		if late && t.mode == ednsUnknown && t.retry == nil {
			err = t.retryWithoutEDNS()
		} else if late {
			t.upstream.edns.timedOut()
		}
		if err != nil {
			return nil, false, err
		}
		if n == 0 {
			continue
		}
		got := buf[:n]
		if t.retry != nil && matchReply(t.retry, got) == exactMatch {
			t.recordNoEDNS()
			return bytes.Clone(got), true, nil
		}
		if t.mode != ednsOff && t.retry == nil && refusesEDNS(t.query, got) {
			t.refused = true
			if err := t.retryWithoutEDNS(); err != nil {
				return nil, false, err
			}
			continue
		}
		b := matchReply(t.query, got)
		if b == exactMatch {
			if t.mode != ednsOff {
				t.upstream.edns.answered()
			}
			return bytes.Clone(got), t.mode == ednsOff, nil
		}
		t.metrics.Tried("mismatch")
		if misses++; b == otherCase {
			break
		}
	}
	return nil, false, errMaybeForged
}

// recordNoEDNS records a reply to the retry without EDNS.
func (t *udpExchange) recordNoEDNS() {
	now, news := time.Now(), false
	if t.refused {
		news = t.upstream.edns.refused(now)
	} else {
		news = t.upstream.edns.silent(now)
	}
	if news {
		t.log.Info("recursor does not support EDNS, querying it without", "recursor", t.upstream.addr)
	}
}

// retryWithoutEDNS sends the query again without OPT. It has a new ID, which tells the two replies apart.
func (t *udpExchange) retryWithoutEDNS() error {
	t.retry = withoutOPT(t.query)
	for bytes.Equal(t.retry[:2], t.query[:2]) {
		_, _ = rand.Read(t.retry[:2]) // never fails
	}
	if err := t.conn.SetReadDeadline(t.until); err != nil {
		return err
	}
	_, err := t.conn.Write(t.retry)
	return err
}

// refusesEDNS reports whether a reply rejects the query's OPT record. A FORMERR that has its own OPT record means
// something else. Some upstreams send only a header.
func refusesEDNS(query, reply []byte) bool {
	if len(reply) < headerSize || !bytes.Equal(reply[:2], query[:2]) || reply[2]&0xf8 != 0x80 {
		return false
	}
	if code := reply[3] & 0xf; code != dns.RcodeFormatError && code != dns.RcodeNotImplemented {
		return false
	}
	if reply[4]|reply[5] != 0 && matchReply(query, reply) != exactMatch {
		return false
	}
	m := new(dns.Msg)
	return m.Unpack(reply) != nil || m.IsEdns0() == nil
}

const (
	// ednsTimeout is how long to wait for an upstream of unknown ability before the query is also sent without EDNS.
	// Some drop queries that they do not understand (RFC 6891 section 7).
	ednsTimeout = 200 * time.Millisecond
	// ednsSilences is how many queries in a row must be answered only without EDNS before EDNS is turned off. One could
	// be a lost packet.
	ednsSilences = 2
	// noEDNSLifetime is how long EDNS stays off for an upstream. It may have been upgraded by then.
	noEDNSLifetime = 15 * time.Minute
)

// ednsMode says how to query an upstream.
type ednsMode int

const (
	ednsUnknown ednsMode = iota // with EDNS, and without if there is no reply
	ednsOn                      // with EDNS
	ednsOff                     // without
)

// ednsState tracks whether an upstream supports EDNS. The zero value means unknown. Callers pass the time.
type ednsState struct {
	mu        sync.Mutex
	supported bool
	silences  int
	offUntil  time.Time // EDNS is off until then
}

// mode returns how to query the upstream now.
func (m *ednsState) mode(now time.Time) ednsMode {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case now.Before(m.offUntil):
		return ednsOff
	case m.supported:
		return ednsOn
	}
	return ednsUnknown
}

// answered records a reply to a query with EDNS.
func (m *ednsState) answered() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.supported, m.silences = true, 0
}

// silent records that only the query without EDNS was answered. It reports whether that turned EDNS off.
func (m *ednsState) silent(now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.silences++; m.silences < ednsSilences || now.Before(m.offUntil) {
		return false
	}
	m.offUntil = now.Add(noEDNSLifetime)
	return true
}

// refused records that the upstream rejected EDNS. It reports whether that turned EDNS off.
func (m *ednsState) refused(now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	news := !now.Before(m.offUntil)
	m.supported, m.offUntil = false, now.Add(noEDNSLifetime)
	return news
}

// timedOut records a query without any reply, after which EDNS support is unknown again.
func (m *ednsState) timedOut() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.supported = false
}
