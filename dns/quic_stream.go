package dns

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/quic-go/quic-go"

	"muster/metrics"
)

// serveStreams answers the queries of a connection. Each has its own stream.
func (s *Server) serveStreams(c *clientConn, l *quicLink, conn *quic.Conn) {
	defer context.AfterFunc(l.open, func() { _ = conn.CloseWithError(doqNoError, "") })()
	var replies sync.WaitGroup
	for {
		stream, err := s.nextStream(c, l, conn)
		if err != nil {
			s.countEnd(err)
			break
		}
		if !s.conns.begin(c) {
			break // evicted
		}
		replies.Go(func() {
			s.serveStream(c, conn, stream)
			s.conns.end(c, time.Now())
		})
	}
	replies.Wait()
	_ = conn.CloseWithError(doqNoError, "") // never fails
}

// nextStream returns the stream of the next query, or fails when the connection has been idle for too long.
func (s *Server) nextStream(c *clientConn, l *quicLink, conn *quic.Conn) (*quic.Stream, error) {
	for {
		until, err := s.idleUntil(c)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithDeadline(l.reading, until)
		stream, err := conn.AcceptStream(ctx)
		cancel()
		if _, silent := errors.AsType[*quic.IdleTimeoutError](err); silent {
			return nil, errIdle
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			return stream, err
		}
	}
}

// serveStream answers the query on a stream. A protocol error closes the connection (RFC 9250 section 4.3.3).
func (s *Server) serveStream(c *clientConn, conn *quic.Conn, stream *quic.Stream) {
	_ = stream.SetReadDeadline(time.Now().Add(c.limits.Read)) // setting a deadline never fails
	query, err := readStream(stream)
	if err != nil {
		s.refuseStream(conn, stream, err)
		return
	}
	reply, err := s.exchange(c, query)
	if err != nil {
		stream.CancelWrite(doqInternalError)
		return
	}
	_ = stream.SetWriteDeadline(time.Now().Add(c.limits.Write))
	framed := binary.BigEndian.AppendUint16(make([]byte, 0, 2+len(reply)), uint16(len(reply)))
	if _, err = stream.Write(append(framed, reply...)); err == nil {
		err = stream.Close()
	}
	if err == nil {
		return
	}
	stream.CancelWrite(doqInternalError)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		s.metrics.ConnEnded(metrics.ConnSlow)
		_ = c.Close()
	}
	s.log.Debug("dns reply not sent", "client", c.client, "error", err)
}

// refuseStream handles a stream without a valid query. If the client cancelled it, only the stream ends; otherwise the
// connection is closed.
func (s *Server) refuseStream(conn *quic.Conn, stream *quic.Stream, err error) {
	switch {
	case errors.Is(err, errNoQuery):
		s.metrics.ConnEnded(metrics.ConnGarbage)
	case errors.Is(err, os.ErrDeadlineExceeded):
		s.metrics.ConnEnded(metrics.ConnSlow)
		err = errors.New("the query does not end")
	default: // the client cancelled the stream or is gone
		stream.CancelWrite(doqRequestCancelled)
		return
	}
	_ = conn.CloseWithError(doqProtocolError, err.Error())
}

// readStream reads a stream, which must hold exactly one length-prefixed query (RFC 9250 section 4.2).
func readStream(r io.Reader) ([]byte, error) {
	framed, err := io.ReadAll(io.LimitReader(r, 2+maxQuery+1))
	if err != nil {
		return nil, err
	}
	if len(framed) > 2+maxQuery {
		return nil, fmt.Errorf("%w: a DNS message of more than %d octets is not read", errNoQuery, maxQuery)
	}
	if len(framed) < 2+HeaderSize || int(binary.BigEndian.Uint16(framed)) != len(framed)-2 {
		return nil, fmt.Errorf("%w: a stream has one DNS message behind its length", errNoQuery)
	}
	query := framed[2:]
	h, _ := ReadHeader(query) // the length was checked
	switch {
	case h.Response:
		return nil, fmt.Errorf("%w: this is a response", errNoQuery)
	case h.ID != 0:
		return nil, fmt.Errorf("%w: the message ID has to be 0", errNoQuery)
	case FindEDNS(h, query).Keepalive:
		return nil, fmt.Errorf("%w: edns-tcp-keepalive is for TCP", errNoQuery)
	}
	return query, nil
}
