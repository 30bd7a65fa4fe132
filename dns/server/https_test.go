package server_test

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"muster/contrib/testkit/testwait"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
)

// TestHTTPSLimits checks that slow clients cannot hold a connection beyond the timeouts.
func TestHTTPSLimits(t *testing.T) {
	dnstest.Slow(t)
	rows := new(strings.Builder)
	rows.WriteString(dnstest.World)
	for i := range 500 {
		fmt.Fprintf(rows, "service n1 crowd id=crowd-%d addr=10.5.%d.%d port=%d\n", i, i/250, i%250, i+1)
	}
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, rows.String())), func(c *resolve.Config) {
		c.Limits.Read, c.Limits.Write = 2*time.Second, 2*time.Second
	})
	dial := func(t *testing.T) *tls.Conn {
		t.Helper()
		conn, err := tls.Dial("tcp", overHTTPS(s), cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(testwait.Timeout))
		return conn
	}
	for what, request := range map[string]string{
		"OPTIONS *":                 "OPTIONS * HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n",
		"a body that does not come": "POST /v1/kv/a HTTP/1.1\r\nHost: a\r\nContent-Length: 1000\r\n\r\n",
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			conn := dial(t)
			if _, err := io.WriteString(conn, request); err != nil {
				t.Fatal(err)
			}
			in := bufio.NewReader(conn)
			resp, err := http.ReadResponse(in, nil)
			if err != nil || resp.StatusCode != http.StatusNotFound {
				t.Fatalf("%v, %v; want 404", resp, err)
			}
			if _, err := io.Copy(io.Discard, in); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("the connection stays open")
			}
		})
	}
	target := "/dns-query?dns=" + base64.RawURLEncoding.EncodeToString(dnstest.PackQuery(t, "crowd.service.consul.", mdns.TypeSRV, 0))
	t.Run("replies over HTTP/1.1 that nobody reads", func(t *testing.T) {
		t.Parallel()
		conn, many := dial(t), strings.Repeat("GET "+target+" HTTP/1.1\r\nHost: a\r\n\r\n", 100)
		untilCut(t, func() error {
			_, err := io.WriteString(conn, many)
			return err
		})
	})
	t.Run("replies over HTTP/2 that nobody reads", func(t *testing.T) {
		t.Parallel()
		client, stream := dialH2(t, s, cfg, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1 << 30}), uint32(1)
		if err := client.WriteWindowUpdate(0, 1<<30); err != nil {
			t.Fatal(err)
		}
		untilCut(t, func() error {
			stream += 2
			return client.request(stream, "GET", target)
		})
	})
}

// untilCut sends until the server ends the connection.
func untilCut(t *testing.T, send func() error) {
	t.Helper()
	for {
		if err := send(); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal("the connection stays open")
		} else if err != nil {
			return
		}
	}
}

// h2Client speaks raw HTTP/2 frames to a server.
type h2Client struct {
	*http2.Framer
	t     *testing.T
	block bytes.Buffer
	hpack *hpack.Encoder
}

func dialH2(t *testing.T, s *server.Server, cfg *tls.Config, settings ...http2.Setting) *h2Client {
	t.Helper()
	cfg = cfg.Clone()
	cfg.NextProtos = []string{"h2"}
	conn, err := tls.Dial("tcp", overHTTPS(s), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(testwait.Timeout))
	c := &h2Client{Framer: http2.NewFramer(conn, conn), t: t}
	c.hpack, c.ReadMetaHeaders = hpack.NewEncoder(&c.block), hpack.NewDecoder(4096, nil)
	_, err = io.WriteString(conn, http2.ClientPreface)
	if err = errors.Join(err, c.WriteSettings(settings...)); err != nil {
		t.Fatal(err)
	}
	return c
}

// request sends the header of a request. A POST request stays open for its body.
func (c *h2Client) request(stream uint32, method, path string, more ...hpack.HeaderField) error {
	c.block.Reset()
	fields := []hpack.HeaderField{
		{Name: ":method", Value: method}, {Name: ":scheme", Value: "https"}, {Name: ":authority", Value: "a"}, {Name: ":path", Value: path},
		{Name: "content-type", Value: "application/dns-message"},
	}
	for _, f := range append(fields, more...) {
		if err := c.hpack.WriteField(f); err != nil {
			return err
		}
	}
	return c.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: c.block.Bytes(), EndStream: method != "POST", EndHeaders: true})
}

// next returns the next status or stream reset, such as "1: 200" or "1: reset".
func (c *h2Client) next() string {
	c.t.Helper()
	for {
		switch f, err := c.ReadFrame(); f := f.(type) {
		case nil:
			c.t.Fatal(err)
		case *http2.MetaHeadersFrame:
			return fmt.Sprintf("%d: %s", f.StreamID, f.PseudoValue("status"))
		case *http2.RSTStreamFrame:
			return fmt.Sprintf("%d: reset", f.StreamID)
		}
	}
}

// TestHTTP2Limits checks that the limits per client reach the HTTP/2 server of net/http.
func TestHTTP2Limits(t *testing.T) {
	t.Parallel()
	src := dnstest.SourceOf(dnstest.Catalog(t, dnstest.World))
	target := "/dns-query?dns=" + base64.RawURLEncoding.EncodeToString(dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 0))
	filler := hpack.HeaderField{Name: "filler", Value: strings.Repeat("a", 6000)}
	for name, c := range map[string]struct {
		limit    func(*resolve.Limits)
		settings []http2.Setting
		send     func(*h2Client) error
		want     []string
	}{
		"more streams than the pipeline": {
			limit: func(l *resolve.Limits) { l.Pipeline = 2 },
			send: func(c *h2Client) error {
				return errors.Join(c.request(1, "POST", "/dns-query"), c.request(3, "POST", "/dns-query"), c.request(5, "GET", target))
			},
			want: []string{"5: reset"},
		},
		"a long header": {
			send: func(c *h2Client) error { return c.request(1, "GET", target, filler, filler, filler) },
			want: []string{"1: 431"},
		},
		"a long body": {
			send: func(c *h2Client) error {
				return errors.Join(c.request(1, "POST", "/dns-query"), c.WriteData(1, false, make([]byte, 5000)))
			},
			want: []string{"1: 413"},
		},
		"a body that does not arrive": {
			limit: func(l *resolve.Limits) { l.Read = 2 * time.Second },
			send:  func(c *h2Client) error { return c.request(1, "POST", "/dns-query") },
			want:  []string{"1: 400"},
		},
		"a closed flow control window": {
			limit:    func(l *resolve.Limits) { l.Write = 2 * time.Second },
			settings: []http2.Setting{{ID: http2.SettingInitialWindowSize, Val: 0}},
			send:     func(c *h2Client) error { return c.request(1, "GET", target) },
			want:     []string{"1: 200", "1: reset"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if testing.Short() && c.limit != nil {
				t.Skip("waits for a timeout")
			}
			s, cfg := serveSecure(t, src, func(cfg *resolve.Config) {
				if c.limit != nil {
					c.limit(&cfg.Limits)
				}
			})
			client := dialH2(t, s, cfg, c.settings...)
			if err := c.send(client); err != nil {
				t.Fatal(err)
			}
			for _, want := range c.want {
				if got := client.next(); got != want {
					t.Fatalf("got %q, want %q", got, want)
				}
			}
		})
	}
}

// TestHTTPSIdle checks that requests without a DNS query do not keep a connection open.
func TestHTTPSIdle(t *testing.T) {
	dnstest.Slow(t)
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) { c.Limits.Idle = time.Second })
	client, stream := dialH2(t, s, cfg), uint32(1)
	untilCut(t, func() error {
		time.Sleep(20 * time.Millisecond) // only limits the load
		stream += 2
		return client.request(stream, "GET", "/")
	})
}

// Four replies of 56 KB fit the limit of unread replies, and the fifth does not.
func TestHTTP2UnreadReplies(t *testing.T) {
	t.Parallel()
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.LargeCatalogOf(t, 2000)), func(c *resolve.Config) { c.Limits.Write = testwait.Timeout })
	target := "/dns-query?dns=" + base64.RawURLEncoding.EncodeToString(dnstest.PackQuery(t, "s2000.service.consul.", mdns.TypeAAAA, 0))
	client := dialH2(t, s, cfg, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0})
	for i, want := range []string{"1: 200", "3: 200", "5: 200", "7: 200", "9: 503"} {
		if err := client.request(uint32(2*i+1), "GET", target); err != nil {
			t.Fatal(err)
		}
		if got := client.next(); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}
