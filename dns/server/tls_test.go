package server_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"io"
	"math/big"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/contrib/testkit/testwait"
	"muster/dns/client"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
)

// identity returns a certificate for 127.0.0.1 and a pool that trusts it.
func identity(t testing.TB) (tls.Certificate, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: now.Add(-time.Hour), NotAfter: now.Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	if c, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(c)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, roots
}

// serveSecure starts a server on all transports, and returns a client configuration that trusts it.
func serveSecure(t testing.TB, src resolve.Source, change func(*resolve.Config)) (s *server.Server, client *tls.Config) {
	t.Helper()
	own, roots := identity(t)
	cfg := resolve.DefaultConfig()
	found := []string{"127.0.0.1:0"}
	cfg.Addrs, cfg.TLSAddrs, cfg.HTTPSAddrs, cfg.QUICAddrs = found, found, found, found
	if change != nil {
		change(&cfg)
	}
	d := server.Deps{Deps: dnstest.NewDeps()}
	d.TLS = &tls.Config{Certificates: []tls.Certificate{own}, NextProtos: []string{"dot"}}
	d.HTTPS = &tls.Config{Certificates: []tls.Certificate{own}, NextProtos: []string{"h2", "http/1.1"}}
	d.QUIC = &tls.Config{Certificates: []tls.Certificate{own}, NextProtos: []string{"doq"}}
	s, err := server.New(cfg, src, d)
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() { _ = s.Close() })
	return s, &tls.Config{RootCAs: roots}
}

func overTLS(s *server.Server) string   { a, _ := s.SecureAddrs(); return a[0].String() }
func overHTTPS(s *server.Server) string { _, a := s.SecureAddrs(); return a[0].String() }

// padded returns a query with or without padding.
func padded(t testing.TB, id uint16, name string, qtype uint16, pad bool, changes ...func(*mdns.Msg)) []byte {
	t.Helper()
	m := new(mdns.Msg)
	m.SetQuestion(name, qtype)
	m.Id = id
	m.SetEdns0(1232, false)
	if pad {
		m.IsEdns0().Option = []mdns.EDNS0{&mdns.EDNS0_PADDING{Padding: make([]byte, 30)}}
	}
	for _, change := range changes {
		change(m)
	}
	msg, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return msg
}

// TestOverTLS pipelines queries for both paths on one connection, with and without padding.
func TestOverTLS(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
	cfg.NextProtos = []string{"dot"}
	conn, err := tls.Dial("tcp", overTLS(s), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(testwait.Timeout))
	if p := conn.ConnectionState().NegotiatedProtocol; p != "dot" {
		t.Errorf("speaks %q", p)
	}
	queries := [][]byte{
		padded(t, 0, "n1.node.consul.", mdns.TypeA, false), padded(t, 1, "n1.node.consul.", mdns.TypeA, true),
		padded(t, 2, "n2.node.consul.", mdns.TypeA, false, dnstest.ForSlowPath), padded(t, 3, "n2.node.consul.", mdns.TypeA, true, dnstest.ForSlowPath),
		padded(t, 4, "nope.node.consul.", mdns.TypeA, true),
	}
	for round := range 3 {
		var all []byte
		for _, q := range queries {
			all = append(binary.BigEndian.AppendUint16(all, uint16(len(q))), q...)
		}
		if round == 1 { // each in a record of its own
			for _, q := range queries {
				_, err = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(q))), q...))
			}
		} else {
			_, err = conn.Write(all)
		}
		if err != nil {
			t.Fatal(err)
		}
		for range queries {
			var size [2]byte
			if _, err := io.ReadFull(conn, size[:]); err != nil {
				t.Fatal(err)
			}
			reply := make([]byte, binary.BigEndian.Uint16(size[:]))
			if _, err := io.ReadFull(conn, reply); err != nil {
				t.Fatal(err)
			}
			m := new(mdns.Msg)
			if err := m.Unpack(reply); err != nil {
				t.Fatal(err)
			}
			if wantPadding := m.Id != 0 && m.Id != 2; (len(reply) == 468) != wantPadding {
				t.Errorf("reply %d has %d octets", m.Id, len(reply))
			}
			if want := map[bool]int{true: 1, false: 0}[m.Id != 4]; len(m.Answer) != want {
				t.Errorf("reply %d: %v", m.Id, m)
			}
		}
	}
}

// TestTLSResumes checks that the second connection resumes the session.
func TestTLSResumes(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
	cfg.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	for i, want := range []bool{false, true} {
		conn, err := tls.Dial("tcp", overTLS(s), cfg)
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(testwait.Timeout))
		c := &mdns.Conn{Conn: conn}
		if _, err := c.Write(padded(t, 1, "n1.node.consul.", mdns.TypeA, false)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.ReadMsg(); err != nil { // this also receives the session ticket
			t.Fatal(err)
		}
		if got := conn.ConnectionState().DidResume; got != want {
			t.Errorf("connection %d: resumed %v", i+1, got)
		}
		_ = conn.Close()
	}
}

// TestConnsPerHostCountAllProtocols checks that TCP and TLS connections count toward the same limit.
func TestConnsPerHostCountAllProtocols(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) { c.Limits.ConnsPerHost, c.Limits.Idle = 1, time.Minute })
	c, err := mdns.DialTimeout("tcp", s.Addrs()[0].String(), testwait.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(testwait.Timeout))
	if err := c.WriteMsg(new(mdns.Msg).SetQuestion("web.service.consul.", mdns.TypeA)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.ReadMsg(); err != nil { // now the server has counted the connection
		t.Fatal(err)
	}
	if c, err := tls.Dial("tcp", overTLS(s), cfg); err == nil {
		_ = c.Close()
		t.Error("a second connection of a host that may have one")
	}
}

func TestSilentHandshakeEnds(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) {
		c.Limits.ConnsPerHost, c.Limits.Read = 1, 300*time.Millisecond
	})
	silent, err := net.Dial("tcp", overHTTPS(s))
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	_ = silent.SetDeadline(time.Now().Add(testwait.Timeout))
	if n, err := silent.Read(make([]byte, 1)); n > 0 || err == nil || strings.Contains(err.Error(), "timeout") {
		t.Errorf("a handshake that does not begin: %d octets, %v", n, err)
	}
	testwait.NoError(t, "a free connection slot", func() error {
		c, err := tls.Dial("tcp", overTLS(s), cfg)
		if err == nil {
			_ = c.Close()
		}
		return err
	})
}

func TestOverHTTPS(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) {
		c.NodeTTL, c.ServiceTTL, c.SOA.MinTTL = 30*time.Second, map[string]time.Duration{"web": 7 * time.Second}, 5
	})
	web, missing := padded(t, 0, "web.service.consul.", mdns.TypeA, false), padded(t, 0, "nope.service.consul.", mdns.TypeA, true)
	slow := padded(t, 0, "n1.node.consul.", mdns.TypeA, false, dnstest.ForSlowPath)
	get := func(query []byte) string { return "/dns-query?dns=" + base64.RawURLEncoding.EncodeToString(query) }
	const kind = "application/dns-message"
	for _, http2 := range []bool{true, false} {
		transport := &http.Transport{TLSClientConfig: cfg.Clone(), ForceAttemptHTTP2: http2}
		if !http2 {
			transport.TLSClientConfig.NextProtos = []string{"http/1.1"}
		}
		client := &http.Client{Transport: transport, Timeout: testwait.Timeout}
		for _, tc := range []struct {
			name, method, path, kind string
			body                     []byte
			status                   int
			cache                    string
			answers                  int
		}{
			{"GET", "GET", get(web), "", nil, 200, "max-age=7", 2},
			{"with the padding of base64", "GET", get(web) + "==", "", nil, 200, "max-age=7", 2},
			{"POST", "POST", "/dns-query", kind, web, 200, "max-age=7", 2},
			{"the slow path", "POST", "/dns-query", kind, slow, 200, "max-age=30", 1},
			{"no such name", "POST", "/dns-query", kind, missing, 200, "max-age=5", 0},
			{"no parameter", "GET", "/dns-query", "", nil, 400, "", 0},
			{"not base64url", "GET", "/dns-query?dns=a+b", "", nil, 400, "", 0},
			{"scraps", "GET", "/dns-query?dns=AAAA", "", nil, 400, "", 0},
			{"a response", "POST", "/dns-query", kind, []byte("\x00\x00\x80\x00\x00\x00\x00\x00\x00\x00\x00\x00"), 400, "", 0},
			{"too long", "POST", "/dns-query", kind, make([]byte, 5000), 413, "", 0},
			{"another type", "POST", "/dns-query", "application/json", web, 415, "", 0},
			{"PUT", "PUT", "/dns-query", kind, web, 405, "", 0},
			{"the API", "GET", "/v1/agent/self", "", nil, 404, "", 0},
			{"the root", "GET", "/", "", nil, 404, "", 0},
		} {
			req, err := http.NewRequest(tc.method, "https://"+overHTTPS(s)+tc.path, bytes.NewReader(tc.body))
			if err != nil {
				t.Fatal(err)
			}
			if tc.kind != "" {
				req.Header.Set("Content-Type", tc.kind)
			}
			resp, err := client.Do(req)
			if err != nil {
				t.Errorf("%s: %v", tc.name, err)
				continue
			}
			body, err := io.ReadAll(resp.Body)
			_ = resp.Body.Close()
			if err != nil || resp.StatusCode != tc.status || (resp.ProtoMajor == 2) != http2 {
				t.Errorf("%s: %s %s, %v: %q", tc.name, resp.Proto, resp.Status, err, body)
				continue
			}
			if tc.status == 404 && len(body) > 0 {
				t.Errorf("%s: says %q", tc.name, body)
			}
			if tc.status != 200 {
				continue
			}
			m := new(mdns.Msg)
			if err := m.Unpack(body); err != nil || len(m.Answer) != tc.answers {
				t.Errorf("%s: %v, %v", tc.name, m, err)
			}
			if got := resp.Header.Get("Cache-Control"); got != tc.cache || resp.Header.Get("Content-Type") != kind {
				t.Errorf("%s: %s, %s", tc.name, got, resp.Header.Get("Content-Type"))
			}
		}
		transport.CloseIdleConnections()
	}
}

// TestClientOverTLS uses the client of "muster query" and checks its errors.
func TestClientOverTLS(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
	other := &tls.Config{RootCAs: cfg.RootCAs, ServerName: "other.example"}
	for _, tc := range []struct {
		server string
		https  bool
		tls    *tls.Config
		want   string // the protocol, or part of the error
	}{
		{overTLS(s), false, cfg, "tls"},
		{overHTTPS(s), true, cfg, "https"},
		{overTLS(s), false, &tls.Config{}, "unknown authority"},
		{overHTTPS(s), true, &tls.Config{}, "unknown authority"},
		{overTLS(s), false, other, "other.example"},
		{s.Addrs()[0].String(), false, cfg, "may not speak TLS"},
	} {
		r, err := client.Query(t.Context(), tc.server, "n1.node.consul", "A", client.Options{TLS: tc.tls, HTTPS: tc.https, Timeout: testwait.Timeout})
		switch {
		case err != nil && !strings.Contains(err.Error(), tc.want):
			t.Errorf("%s: %v, want %q", tc.server, err, tc.want)
		case err == nil && (r.Protocol != tc.want || len(r.Answer) != 1 || r.Server != tc.server || r.Size != 468):
			t.Errorf("%s: %+v, want it over %s", tc.server, r, tc.want)
		}
	}
}

// crypto/tls returns at most one record from a read.
func TestOneReplyPerRecord(t *testing.T) {
	s, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
	c, err := tls.Dial("tcp", overTLS(s), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(testwait.Timeout))
	query := dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 0)
	const burst = 20
	if _, err := c.Write(bytes.Repeat(append([]byte{0, byte(len(query))}, query...), burst)); err != nil {
		t.Fatal(err)
	}
	record := make([]byte, mdns.MaxMsgSize)
	for i := range burst {
		n, err := c.Read(record)
		if size := int(binary.BigEndian.Uint16(record)); err != nil || n != 2+size {
			t.Fatalf("record %d has %d octets, and its reply %d: %v", i, n, size, err)
		}
	}
}

func TestLongUpdateOverTCP(t *testing.T) {
	s, _ := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), nil)
	m := new(mdns.Msg).SetUpdate("consul.")
	for range 200 {
		m.Insert([]mdns.RR{&mdns.TXT{Hdr: mdns.RR_Header{Name: "a.consul.", Rrtype: mdns.TypeTXT}, Txt: []string{strings.Repeat("x", 255)}}})
	}
	reply, _, err := (&mdns.Client{Net: "tcp", Timeout: testwait.Timeout}).Exchange(m, s.Addrs()[0].String())
	if err != nil || reply.Rcode != mdns.RcodeNotImplemented { // this server has no updater
		t.Errorf("%v, %v", reply, err)
	}
}
