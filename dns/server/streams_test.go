package server_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"
	"github.com/quic-go/quic-go"

	"muster/catalog/pkg/testwait"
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

		_, err := io.ReadAll(stall())
		if refusal, is := errors.AsType[*quic.StreamError](err); !is || refusal.ErrorCode != 4 {
			t.Fatalf("one more stream ends with %v, want DOQ_EXCESSIVE_LOAD", err)
		}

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
