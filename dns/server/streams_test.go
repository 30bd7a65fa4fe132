package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"
	"github.com/quic-go/quic-go"

	"muster/contrib/testkit/testwait"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
)

// With room for one connection, that connection can have two streams of its own and four shared ones.
const streamsOfOneConn = 6

func withOneConn(c *resolve.Config) {
	c.Limits.Conns = 1
	c.Limits.Read = testwait.Timeout
}

func TestHTTP2SharesItsStreams(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), withOneConn)
	client := dialH2(t, s, cfg)

	for n := range streamsOfOneConn + 1 {
		if err := client.request(uint32(2*n+1), "POST", "/dns-query"); err != nil {
			t.Fatal(err)
		}
	}

	if got := client.next(); !strings.HasSuffix(got, ": 503") {
		t.Errorf("got %q, want 503 for the stream that has no room", got)
	}
}

func TestQUICSharesItsStreams(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), withOneConn)
	conn := dialQUIC(t, s, cfg)

	query := dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 0)
	query[0], query[1] = 0, 0 // the ID

	// A query is not complete until its stream is closed.
	stall := func() *quic.Stream {
		stream, err := conn.OpenStream()
		if err != nil {
			t.Fatal(err)
		}
		_ = stream.SetDeadline(time.Now().Add(testwait.Timeout))
		_, _ = stream.Write(framed(query)) // reading shows any error
		return stream
	}

	// The second round shows that the streams of the first have given their room back.
	for range 2 {
		var stalled []*quic.Stream
		for range streamsOfOneConn {
			stalled = append(stalled, stall())
		}

		refused := stall()
		_, err := io.ReadAll(refused)
		if refusal, is := errors.AsType[*quic.StreamError](err); !is || refusal.ErrorCode != 4 {
			t.Fatalf("one more stream ends with %v, want DOQ_EXCESSIVE_LOAD", err)
		}
		_ = refused.Close()

		for _, stream := range stalled {
			_ = stream.Close()
			if reply, err := io.ReadAll(stream); err != nil || len(reply) == 0 {
				t.Fatalf("a stream that had room gets %d octets and %v", len(reply), err)
			}
		}
		testwait.NoError(t, "the end of the streams", func() error {
			if n := server.OpenStreams(s); n > 0 {
				return fmt.Errorf("%d are open", n)
			}
			return nil
		})
	}
}

// RFC 9250 section 4.3.3 tells a client that gets STOP_SENDING to close its connection, with all its other queries.
func TestQUICShedsAStreamWithoutStopSending(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), withOneConn)
	conn := dialQUIC(t, s, cfg)

	packed := dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 0)
	packed[0], packed[1] = 0, 0 // the ID
	query := framed(packed)

	ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
	defer cancel()
	beginQuery := func() *quic.Stream {
		stream, err := conn.OpenStreamSync(ctx)
		if err != nil {
			t.Fatalf("the client gets no further stream: %v", err)
		}
		_ = stream.SetDeadline(time.Now().Add(testwait.Timeout))
		_, _ = stream.Write(query[:1]) // later calls show any error
		return stream
	}
	for range streamsOfOneConn {
		beginQuery()
	}

	// These are more streams than a client may have at a time, so the server must also finish with each.
	for range 2 * resolve.DefaultConfig().Limits.Pipeline {
		stream := beginQuery()
		if _, err := io.ReadAll(stream); err == nil {
			t.Fatal("a stream without room is answered")
		}

		if _, err := stream.Write(query[1:]); err != nil {
			t.Fatalf("the server has stopped the client's sending: %v", err)
		}
		_ = stream.Close()
	}
}

func TestQUICServesAConnectionWhoseShedStreamStalls(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), withOneConn)
	conn := dialQUIC(t, s, cfg)

	query := dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 0)
	query[0], query[1] = 0, 0 // the ID

	// A query is not complete until its stream is closed.
	stall := func() *quic.Stream {
		stream, err := conn.OpenStream()
		if err != nil {
			t.Fatal(err)
		}
		_ = stream.SetDeadline(time.Now().Add(testwait.Timeout))
		_, _ = stream.Write(framed(query)) // reading shows any error
		return stream
	}

	var admitted []*quic.Stream
	for range streamsOfOneConn {
		admitted = append(admitted, stall())
	}

	// The server buffers the data of each stream until it sheds it, so the first must not hold up the others.
	for n, stream := range []*quic.Stream{stall(), stall(), stall()} {
		_, err := io.ReadAll(stream)
		if refusal, is := errors.AsType[*quic.StreamError](err); !is || refusal.ErrorCode != 4 {
			t.Fatalf("stream %d without room ends with %v, want DOQ_EXCESSIVE_LOAD", n, err)
		}
	}

	for _, stream := range admitted {
		_ = stream.Close()
		if _, err := io.ReadAll(stream); err != nil {
			t.Fatalf("a stream that had room ends with %v", err)
		}
	}
	if reply, err := roundTrip(t, conn, framed(query)); err != nil || len(reply) == 0 {
		t.Fatalf("once there is room again, a query gets %d octets and %v", len(reply), err)
	}
}
