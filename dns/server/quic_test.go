package server_test

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"
	"github.com/quic-go/quic-go"
	xquic "golang.org/x/net/quic"

	"muster/contrib/testkit/testwait"
	"muster/dns/client"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
)

// overQUIC connects to a server over QUIC.
func overQUIC(t testing.TB, s *server.Server, cfg *tls.Config) (*quic.Conn, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
	defer cancel()
	cfg = cfg.Clone()
	cfg.NextProtos = []string{"doq"}
	conn, err := quic.DialAddr(ctx, s.QUICAddrs()[0].String(), cfg, nil)
	if err == nil {
		t.Cleanup(func() { _ = conn.CloseWithError(0, "") })
	}
	return conn, err
}

func dialQUIC(t testing.TB, s *server.Server, cfg *tls.Config) *quic.Conn {
	t.Helper()
	conn, err := overQUIC(t, s, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// roundTrip sends bytes on a new stream and returns the response.
func roundTrip(t testing.TB, conn *quic.Conn, octets []byte) ([]byte, error) {
	t.Helper()
	stream, err := conn.OpenStream()
	if err != nil {
		return nil, err
	}
	_ = stream.SetDeadline(time.Now().Add(testwait.Timeout))
	if _, err := stream.Write(octets); err != nil {
		return nil, err
	}
	if err := stream.Close(); err != nil {
		return nil, err
	}
	return io.ReadAll(stream)
}

func framed(query []byte) []byte {
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(query))), query...)
}

// TestOverQUIC sends concurrent queries for both paths, with and without padding.
func TestOverQUIC(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
	conn := dialQUIC(t, s, cfg)
	cases := []struct {
		name    string
		query   []byte
		padded  bool
		answers int
	}{
		{"plain", padded(t, 0, "n1.node.consul.", mdns.TypeA, false), false, 1},
		{"padded", padded(t, 0, "n1.node.consul.", mdns.TypeA, true), true, 1},
		{"slow", padded(t, 0, "n2.node.consul.", mdns.TypeA, false, dnstest.ForSlowPath), false, 1},
		{"slow and padded", padded(t, 0, "n2.node.consul.", mdns.TypeA, true, dnstest.ForSlowPath), true, 1},
		{"no such name", padded(t, 0, "nope.node.consul.", mdns.TypeA, true), true, 0},
	}
	done := make(chan struct{})
	for range 3 {
		for _, tc := range cases {
			go func() {
				defer func() { done <- struct{}{} }()
				reply, err := roundTrip(t, conn, framed(tc.query))
				if err != nil || len(reply) < 2 || int(binary.BigEndian.Uint16(reply)) != len(reply)-2 {
					t.Errorf("%s: %x, %v", tc.name, reply, err)
					return
				}
				m := new(mdns.Msg)
				if err := m.Unpack(reply[2:]); err != nil || m.Id != 0 || len(m.Answer) != tc.answers || (len(reply) == 2+468) != tc.padded {
					t.Errorf("%s: %d octets, %v, %v", tc.name, len(reply), m, err)
				}
			}()
		}
	}
	for range 3 * len(cases) {
		<-done
	}
}

// TestQUICRules checks that each protocol error closes the connection with DOQ_PROTOCOL_ERROR and a reason.
func TestQUICRules(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
	good := padded(t, 0, "n1.node.consul.", mdns.TypeA, false)
	response := append([]byte(nil), good...)
	response[2] |= 0x80
	for _, tc := range []struct {
		name   string
		octets []byte
		want   string
	}{
		{"an id", framed(padded(t, 7, "n1.node.consul.", mdns.TypeA, false)), "ID has to be 0"},
		{"two queries", append(framed(good), framed(good)...), "one DNS message"},
		{"half a query", framed(good)[:20], "one DNS message"},
		{"nothing", nil, "one DNS message"},
		{"too long", framed(make([]byte, 5000)), "more than 4096 octets"},
		{"a response", framed(response), "a response"},
		{"keepalive", framed(padded(t, 0, "n1.node.consul.", mdns.TypeA, false, func(m *mdns.Msg) {
			m.IsEdns0().Option = []mdns.EDNS0{&mdns.EDNS0_TCP_KEEPALIVE{Code: mdns.EDNS0TCPKEEPALIVE}}
		})), "is for TCP"},
	} {
		reply, err := roundTrip(t, dialQUIC(t, s, cfg), tc.octets)
		if e, ok := errors.AsType[*quic.ApplicationError](err); !ok || !e.Remote || e.ErrorCode != 2 || !strings.Contains(e.ErrorMessage, tc.want) {
			t.Errorf("%s: %x, %v, want %q", tc.name, reply, err, tc.want)
		}
	}
}

// TestQUICLimits checks that QUIC and TCP connections count toward the same limit.
func TestQUICLimits(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) { c.Limits.ConnsPerHost = 1 })
	first := dialQUIC(t, s, cfg)
	if _, err := overQUIC(t, s, cfg); err == nil {
		t.Error("a second connection of a host that may have one")
	}
	plain, err := net.Dial("tcp", s.Addrs()[0].String())
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	_ = plain.SetDeadline(time.Now().Add(testwait.Timeout))
	if _, err := plain.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a connection over TCP beside it: %v", err)
	}
	_ = first.CloseWithError(0, "")
	testwait.NoError(t, "a free connection slot", func() error {
		c, err := overQUIC(t, s, cfg)
		if err == nil {
			_ = c.CloseWithError(0, "")
		}
		return err
	})
}

// TestQUICResumes checks that the second connection resumes the session. Early data must be off, because it can be
// replayed.
func TestQUICResumes(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
	cfg.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	for i, want := range []bool{false, true} {
		conn := dialQUIC(t, s, cfg)
		if _, err := roundTrip(t, conn, framed(padded(t, 0, "n1.node.consul.", mdns.TypeA, false))); err != nil { // this also receives the session ticket
			t.Fatal(err)
		}
		if state := conn.ConnectionState(); state.TLS.DidResume != want || state.Used0RTT {
			t.Errorf("connection %d: resumed %v, with early data %v", i+1, state.TLS.DidResume, state.Used0RTT)
		}
	}
}

// TestQUICIdle checks that an idle connection is closed.
func TestQUICIdle(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) { c.Limits.Idle = 300 * time.Millisecond })
	select {
	case <-dialQUIC(t, s, cfg).Context().Done():
	case <-time.After(testwait.Timeout):
		t.Error("an idle connection stays open")
	}
}

// TestClientOverQUIC uses the client of "muster query" and checks its errors.
func TestClientOverQUIC(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
	at := s.QUICAddrs()[0].String()
	for want, cfg := range map[string]*tls.Config{"": cfg, "unknown authority": {}, "other.example": {RootCAs: cfg.RootCAs, ServerName: "other.example"}} {
		r, err := client.Query(t.Context(), at, "n1.node.consul", "A", client.Options{TLS: cfg, QUIC: true, Timeout: testwait.Timeout})
		switch {
		case want == "" && (err != nil || r.Protocol != "quic" || len(r.Answer) != 1 || r.Server != at || r.Size != 468):
			t.Errorf("%+v, %v", r, err)
		case want != "" && (err == nil || !strings.Contains(err.Error(), want)):
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// TestQUICShutdown checks that a connected client learns that the server closes.
func TestQUICShutdown(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
	conn := dialQUIC(t, s, cfg)
	if _, err := roundTrip(t, conn, framed(padded(t, 0, "n1.node.consul.", mdns.TypeA, false))); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	<-conn.Context().Done()
	if e, ok := errors.AsType[*quic.ApplicationError](context.Cause(conn.Context())); !ok || !e.Remote || e.ErrorCode != 0 {
		t.Errorf("the connection ends with %v", context.Cause(conn.Context()))
	}
}

// TestOtherQUIC uses a second QUIC implementation, because quic-go could agree with itself on a mistake.
func TestOtherQUIC(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
	defer cancel()
	cfg.NextProtos, cfg.ServerName, cfg.MinVersion = []string{"doq"}, "127.0.0.1", 0x0304
	end, err := xquic.Listen("udp", "127.0.0.1:0", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer end.Close(ctx)
	conn, err := end.Dial(ctx, "udp", s.QUICAddrs()[0].String(), &xquic.Config{TLSConfig: cfg})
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
