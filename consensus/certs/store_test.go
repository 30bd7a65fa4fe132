package certs

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// subject is whom the store's configuration for the server port speaks for.
func subject(t *testing.T, c *tls.Config) string {
	t.Helper()
	if c == nil {
		return "nobody"
	}
	return c.Certificates[0].Leaf.Issuer.CommonName + "/" + c.Certificates[0].Leaf.Subject.CommonName
}

func TestReload(t *testing.T) {
	b := furnish(t)
	cfg := b.config("ca", "server")
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	before := s.Expiry()
	change, err := s.Prepare(cfg)
	if err != nil || change.Any() {
		t.Errorf("unchanged files are a change: %v, %v", change, err)
	}

	// A pair of which half has been written is refused, and nothing changes.
	b.issue("ca", "next", RoleServer, 20*day)
	b.write("server.pem", b.read("next.pem"))
	if err := s.Reload(); err == nil || !strings.Contains(err.Error(), "server-key.pem") {
		t.Errorf("half a pair: %v", err)
	}
	if !s.Expiry().Equal(before) {
		t.Error("a refused certificate is in use")
	}
	b.write("server-key.pem", b.read("next-key.pem"))
	if change, err = s.Prepare(cfg); err != nil || !change.Any() {
		t.Errorf("new files are no change: %v", err)
	}
	if !s.Expiry().Equal(before) {
		t.Error("a change is in use before its time")
	}
	if err := s.Reload(); err != nil || !s.Expiry().Before(before) {
		t.Errorf("%v, expiry %v, was %v", err, s.Expiry(), before)
	}

	// Other files and settings take effect together.
	cfg = b.config("other", "stranger")
	b.issue("other", "stranger", RoleClient, day)
	cfg.VerifyIncoming = false
	if change, err = s.Prepare(cfg); err != nil || !change.Any() {
		t.Fatalf("other files are no change: %v", err)
	}
	if len(change.Warnings()) != 0 {
		t.Errorf("warnings %q", change.Warnings())
	}
	change.Commit()
	if got := subject(t, s.ServerConfig()); got != "other/client.dc1.consul" || s.VerifyIncoming() || !s.VerifyOutgoing() {
		t.Errorf("now speaks for %s, verifies incoming: %t, outgoing: %t", got, s.VerifyIncoming(), s.VerifyOutgoing())
	}
	if _, err := s.Prepare(Config{Datacenter: "dc1"}); err == nil {
		t.Error("TLS was turned off while it ran")
	}
}

func TestSettingsThatImply(t *testing.T) {
	b := furnish(t)
	if (Config{Server: true, Datacenter: "dc1", Domain: "consul", MinVersion: tls.VersionTLS13}).On() {
		t.Error("on without anything set")
	}
	if _, err := New(Config{}); err == nil {
		t.Error("a store of nothing")
	}
	s, err := New(Config{CAFile: b.cert("ca"), VerifyServerHostname: true, Datacenter: "dc1", Domain: "consul"})
	if err != nil {
		t.Fatal(err)
	}
	if !s.VerifyOutgoing() || s.VerifyIncoming() || s.ServerConfig() != nil || len(s.Warnings()) != 0 {
		t.Errorf("outgoing %t, incoming %t, config %v, warnings %q", s.VerifyOutgoing(), s.VerifyIncoming(), s.ServerConfig(), s.Warnings())
	}
	if _, err := s.HTTPSConfig(); err == nil {
		t.Error("HTTPS without a certificate")
	}
	for want, got := range map[string]string{"server.dc2.consul": s.ClientConfig("dc2").ServerName, "server.dc1.consul": s.ClientConfig("").ServerName} {
		if got != want {
			t.Errorf("dials %s, want %s", got, want)
		}
	}
}

// An agent starts with an expired certificate, but a reload does not put one in place of a valid one.
func TestExpiredCertificateOnlyAtStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := furnish(t)
		valid, err := New(b.config("ca", "server"))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(11 * day) // virtual time
		old := b.config("brief", "doomed")
		if _, err := valid.Prepare(old); err == nil || valid.Expired() {
			t.Errorf("replaces a valid one: %v", err)
		}
		expired, err := New(old)
		if err != nil || !expired.Expired() {
			t.Fatalf("at the start: %v", err)
		}
		if err := expired.Reload(); err != nil {
			t.Errorf("a reload of the same files: %v", err)
		}
	})
}

// greet shakes hands over a pipe, and has the client read a byte, since only then
// does it learn that its certificate was refused (TLS 1.3).
func greet(server, client *tls.Config) (tls.ConnectionState, error) {
	a, b := net.Pipe()
	deadline := time.Now().Add(20 * time.Second)
	a.SetDeadline(deadline)
	b.SetDeadline(deadline)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer a.Close()
		c := tls.Server(a, server)
		if c.Handshake() == nil {
			c.Write([]byte("x"))
		}
	}()
	c := tls.Client(b, client)
	_, err := io.ReadFull(c, make([]byte, 1))
	b.Close()
	<-done
	return c.ConnectionState(), err
}

func TestHTTPSConfig(t *testing.T) {
	b := furnish(t)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(b.read("ca.pem"))
	own := func(name string) []tls.Certificate {
		pair, err := keyPair(b.read(name+".pem"), b.read(name+"-key.pem"))
		if err != nil {
			t.Fatal(err)
		}
		return []tls.Certificate{pair}
	}
	b.issue("other", "stranger", RoleCLI, day)
	for _, tc := range []struct {
		name   string
		server func(*Config)
		client *tls.Config
		want   string // of the error; empty: none
		proto  string
	}{
		{"HTTP/2", func(*Config) {}, &tls.Config{NextProtos: []string{"h2"}}, "", "h2"},
		{"HTTP/1.1", func(*Config) {}, &tls.Config{NextProtos: []string{"http/1.1"}}, "", "http/1.1"},
		{"TLS 1.2", func(*Config) {}, &tls.Config{MaxVersion: tls.VersionTLS12}, "", ""},
		{"TLS 1.1", func(*Config) {}, &tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}, "protocol version", ""},
		{"less than asked for", func(c *Config) { c.MinVersion = tls.VersionTLS13 }, &tls.Config{MaxVersion: tls.VersionTLS12}, "protocol version", ""},
		{"no certificate", func(c *Config) { c.VerifyIncoming = true }, &tls.Config{}, "certificate required", ""},
		{"a stranger's", func(c *Config) { c.VerifyIncoming = true }, &tls.Config{Certificates: own("stranger")}, "certificate required", ""}, // crypto/tls shows none that the server does not know
		{"one of ours", func(c *Config) { c.VerifyIncoming = true }, &tls.Config{Certificates: own("cli")}, "", ""},
	} {
		cfg := Config{CAFile: b.cert("ca"), CertFile: b.cert("server"), KeyFile: b.key("server")}
		tc.server(&cfg)
		s, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		server, err := s.HTTPSConfig()
		if err != nil {
			t.Fatal(err)
		}
		tc.client.RootCAs, tc.client.ServerName = roots, "localhost"
		state, err := greet(server, tc.client)
		if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %v, want %q", tc.name, err, tc.want)
		}
		if err == nil && state.NegotiatedProtocol != tc.proto {
			t.Errorf("%s: speaks %q, want %q", tc.name, state.NegotiatedProtocol, tc.proto)
		}
	}
}

// A listener that has its configuration since the start shows what was reloaded.
func TestHTTPSConfigFollowsReloads(t *testing.T) {
	b := furnish(t)
	s, err := New(Config{CertFile: b.cert("server"), KeyFile: b.key("server")})
	if err != nil {
		t.Fatal(err)
	}
	server, err := s.HTTPSConfig()
	if err != nil {
		t.Fatal(err)
	}
	shown := func() string {
		state, err := greet(server, &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		return state.PeerCertificates[0].Issuer.CommonName
	}
	if got := shown(); got != "ca" {
		t.Errorf("shows one of %s", got)
	}
	b.issue("other", "server", RoleServer, day)
	if err := s.Reload(); err != nil {
		t.Fatal(err)
	}
	if got := shown(); got != "other" {
		t.Errorf("shows one of %s after a reload", got)
	}
}
