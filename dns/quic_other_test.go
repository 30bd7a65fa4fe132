package dns_test

import (
	"context"
	"io"
	"testing"

	mdns "github.com/miekg/dns"
	"golang.org/x/net/quic"

	"muster/catalog/pkg/testwait"
	"muster/dns/dnstest"
)

// TestOtherQUIC has an implementation that is not the server's own ask: two of one make might agree on a mistake.
func TestOtherQUIC(t *testing.T) {
	s, cfg := serveSecure(t, sourceOf(dnstest.Catalog(t, world)), nil)
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
	defer cancel()
	cfg.NextProtos, cfg.ServerName, cfg.MinVersion = []string{"doq"}, "127.0.0.1", 0x0304
	end, err := quic.Listen("udp", "127.0.0.1:0", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer end.Close(ctx)
	conn, err := end.Dial(ctx, "udp", s.QUICAddrs()[0].String(), &quic.Config{TLSConfig: cfg})
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		stream, err := conn.NewStream(ctx)
		if err != nil {
			t.Fatal(err)
		}
		stream.SetReadContext(ctx)
		if _, err := stream.Write(framed(padded(t, 0, "web.service.consul.", mdns.TypeA, true))); err != nil {
			t.Fatal(err)
		}
		if err := stream.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		reply, err := io.ReadAll(stream)
		m := new(mdns.Msg)
		if err != nil || len(reply) != 2+468 || m.Unpack(reply[2:]) != nil || len(m.Answer) != 2 {
			t.Errorf("%x, %v", reply, err)
		}
	}
	conn.Abort(nil)
}
