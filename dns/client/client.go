// Package client sends one DNS query over UDP, TCP, TLS, HTTPS or QUIC, and returns the reply as text fields.
package client

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	mdns "github.com/miekg/dns"

	"muster/dns/resolve"
)

// Options say how to send a query.
type Options struct {
	TCP   bool        // use TCP at once, and not only after a truncated UDP reply
	TLS   *tls.Config // use TLS with this configuration; nil for plain DNS
	HTTPS bool        // with TLS: over HTTPS
	QUIC  bool        // with TLS: over QUIC
	// Unvalidated sets CD, so that a validating resolver also returns what it cannot validate. It sets DO too, which
	// some resolvers require for that.
	Unvalidated bool
	Timeout     time.Duration // per transport; 0 means five seconds
}

const (
	defaultTimeout = 5 * time.Second
	// udpSize is the announced UDP payload size. It crosses every common path without fragmentation.
	udpSize = 1232
)

// Query sends a question of class IN to server, a "host:port", and returns the reply whatever its rcode. It sets RD and
// uses EDNS. It retries a truncated UDP reply over TCP. An error means that the question is invalid or there was no
// reply.
func Query(ctx context.Context, server, name, qtype string, o Options) (*Reply, error) {
	q, err := resolve.NewQuestion(name, qtype, !o.TCP && o.TLS == nil)
	if err != nil {
		return nil, err
	}
	if o.Timeout == 0 {
		o.Timeout = defaultTimeout
	}
	switch {
	case o.TLS != nil && o.HTTPS:
		return exchangeHTTPS(ctx, server, q, o)
	case o.TLS != nil && o.QUIC:
		return exchangeQUIC(ctx, server, q, o)
	case o.TLS != nil:
		return exchange(ctx, "tls", server, q, o)
	case o.TCP:
		return exchange(ctx, "tcp", server, q, o)
	}
	r, err := exchange(ctx, "udp", server, q, o)
	if err != nil || !r.truncated {
		return r, err
	}
	whole, err := exchange(ctx, "tcp", server, q, o)
	if err != nil {
		return nil, fmt.Errorf("the reply over UDP is cut short, and over TCP: %w", err)
	}
	whole.Retried = true
	return whole, nil
}

// exchange sends one query over one transport and waits for the reply to it.
func exchange(ctx context.Context, network, server string, q resolve.Question, o Options) (*Reply, error) {
	m, timeout := newQuery(q, o), o.Timeout
	if network == "tls" {
		padQuery(m)
	}
	query, err := m.Pack()
	if err != nil {
		return nil, fmt.Errorf("pack the question: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	begun := time.Now()
	raw, err := o.dial(ctx, network, server)
	if err != nil {
		return nil, noReply(ctx, network, server, timeout, err)
	}
	conn := &mdns.Conn{Conn: raw, UDPSize: mdns.MaxMsgSize}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	if _, err := conn.Write(query); err != nil {
		return nil, noReply(ctx, network, server, timeout, err)
	}
	for {
		msg, err := conn.ReadMsgHeader(nil)
		if errors.Is(err, mdns.ErrShortRead) {
			continue
		}
		if err != nil {
			return nil, noReply(ctx, network, server, timeout, err)
		}
		if !isReplyTo(msg, m) {
			continue // late or forged; keep waiting
		}
		reply := new(mdns.Msg)
		if err := reply.Unpack(msg); err != nil {
			return nil, fmt.Errorf("the reply of %s cannot be read: %w", server, err)
		}
		r := newReply(reply)
		r.Server, r.Protocol, r.Took, r.Size = raw.RemoteAddr().String(), network, time.Since(begun), len(msg)
		return r, nil
	}
}

func newQuery(q resolve.Question, o Options) *mdns.Msg {
	m := new(mdns.Msg)
	m.SetQuestion(q.Name, q.Type) // sets RD and a random ID
	m.CheckingDisabled = o.Unvalidated
	m.SetEdns0(udpSize, o.Unvalidated)
	return m
}

// isReplyTo reports whether a message has the query's ID and, unless it has no question, the query's question.
func isReplyTo(msg []byte, query *mdns.Msg) bool {
	m := new(mdns.Msg)
	_ = m.Unpack(msg) // the caller reports errors after the question
	if !m.Response || m.Id != query.Id {
		return false
	}
	if binary.BigEndian.Uint16(msg[4:]) == 0 { // QDCOUNT
		return true
	}
	return len(m.Question) == 1 && m.Question[0] == query.Question[0]
}

// noReply returns a readable error for a failed exchange.
func noReply(ctx context.Context, network, server string, timeout time.Duration, err error) error {
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		err = errors.New("this port does not speak TLS")
	} else if network == "tls" && errors.Is(err, io.EOF) {
		err = errors.New("the server closed the connection: it may not speak TLS at this port")
	} else if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err
	}
	switch ctx.Err() {
	case context.DeadlineExceeded:
		err = fmt.Errorf("no reply in %v", timeout)
	case context.Canceled:
		err = ctx.Err()
	}
	return fmt.Errorf("%s (%s): %w", server, network, err)
}
