package upstream

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"net"
	"os"
	"time"

	"github.com/miekg/dns"
)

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
