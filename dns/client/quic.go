package client

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	mdns "github.com/miekg/dns"
	"github.com/quic-go/quic-go"

	"muster/dns/internal/quicsock"
	"muster/dns/resolve"
)

// Error codes for closing a connection (RFC 9250 section 4.3).
const noError, requestCancelled = 0, 3

// exchangeQUIC sends one query over QUIC (RFC 9250).
func exchangeQUIC(ctx context.Context, server string, q resolve.Question, o Options) (*Reply, error) {
	m := newQuery(q, o)
	m.Id = 0 // required; the stream identifies the reply
	padQuery(m)
	query, err := m.Pack()
	if err != nil {
		return nil, fmt.Errorf("pack the question: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	cfg := o.TLS.Clone()
	cfg.NextProtos = []string{"doq"}
	begun := time.Now()
	var conn *quic.Conn
	quicsock.Quietly(func() { conn, err = quic.DialAddr(ctx, server, cfg, &quic.Config{HandshakeIdleTimeout: o.Timeout}) })
	if err != nil {
		return nil, noReply(ctx, "quic", server, o.Timeout, err)
	}
	defer conn.CloseWithError(noError, "")
	defer context.AfterFunc(ctx, func() { _ = conn.CloseWithError(requestCancelled, "") })()
	msg, err := overStream(ctx, conn, query)
	if err != nil {
		return nil, noReply(ctx, "quic", server, o.Timeout, err)
	}
	return parseReply(m, msg, server, conn.RemoteAddr().String(), "quic", time.Since(begun))
}

// overStream sends a query on a new stream and returns the reply.
func overStream(ctx context.Context, conn *quic.Conn, query []byte) ([]byte, error) {
	stream, err := conn.OpenStreamSync(ctx)
	if err != nil {
		return nil, err
	}
	if _, err = stream.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(query))), query...)); err == nil {
		err = stream.Close()
	}
	if err != nil {
		return nil, err
	}
	framed, err := io.ReadAll(io.LimitReader(stream, 2+mdns.MaxMsgSize))
	if err != nil {
		return nil, err
	}
	if len(framed) < 2 || int(binary.BigEndian.Uint16(framed)) != len(framed)-2 {
		return nil, errors.New("the stream has no whole reply")
	}
	return framed[2:], nil
}
