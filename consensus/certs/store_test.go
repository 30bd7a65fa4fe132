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

// subject returns the issuer and subject of a configuration's certificate.
func subject(t *testing.T, c *tls.Config) string {
	t.Helper()
	if c == nil {
		return "nobody"
	}
	return c.Certificates[0].Leaf.Issuer.CommonName + "/" + c.Certificates[0].Leaf.Subject.CommonName
}

func TestReload(t *testing.T) {
	b := newFixtures(t)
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

	// A half-written pair is refused, and nothing changes.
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
		t.Errorf("new files were not detected as a change: %v", err)
	}
	if !s.Expiry().Equal(before) {
		t.Error("the change is in use before Commit")
	}
	if err := s.Reload(); err != nil || !s.Expiry().Before(before) {
		t.Errorf("%v, expiry %v, was %v", err, s.Expiry(), before)
	}

	// Other files and settings take effect together.
	cfg = b.config("other", "stranger")
	b.issue("other", "stranger", RoleClient, day)
	cfg.VerifyIncoming = false
	if change, err = s.Prepare(cfg); err != nil || !change.Any() {
		t.Fatalf("other files were not detected as a change: %v", err)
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

func TestImpliedSettings(t *testing.T) {
	b := newFixtures(t)
	if (Config{Server: true, Datacenter: "dc1", Domain: "consul", MinVersion: tls.VersionTLS13}).On() {
		t.Error("on without anything set")
	}
	if _, err := New(Config{}); err == nil {
		t.Error("an empty configuration was accepted")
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

// An agent starts with an expired certificate, but a reload never replaces a valid one with it.
func TestExpiredCertificateOnlyAtStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixtures(t)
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

// An agent starts with a certificate that is not valid yet, and needs no reload when its time comes.
func TestEarlyCertificateOnlyAtStart(t *testing.T) {
	b := newFixtures(t)
	present := time.Now()
	synctest.Test(t, func(t *testing.T) { // the clock says 2000
		early, err := New(b.config("ca", "server"))
		if err != nil || !early.Early() || early.Expired() || len(early.Warnings()) > 0 {
			t.Fatalf("at the start: %v", err)
		}
		if err := early.Reload(); err != nil {
			t.Errorf("a reload of the same files: %v", err)
		}
		valid, err := New(newFixtures(t).config("ca", "server"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := valid.Prepare(b.config("ca", "server")); err == nil {
			t.Error("it replaces a valid one")
		}
		time.Sleep(time.Until(present))
		if _, err := handshake(early.ServerConfig(), early.ClientConfig("")); err != nil || early.Early() {
			t.Errorf("when the clock is right: %v", err)
		}
	})
}

// handshake connects client and server over a pipe. The client also reads a byte, because in TLS 1.3 it learns only
// then that its certificate was refused.
func handshake(server, client *tls.Config) (tls.ConnectionState, error) {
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
	b := newFixtures(t)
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
		want   string // expected error text; "" for success
		proto  string
	}{
		{"HTTP/2", func(*Config) {}, &tls.Config{NextProtos: []string{"h2"}}, "", "h2"},
		{"HTTP/1.1", func(*Config) {}, &tls.Config{NextProtos: []string{"http/1.1"}}, "", "http/1.1"},
		{"TLS 1.2", func(*Config) {}, &tls.Config{MaxVersion: tls.VersionTLS12}, "", ""},
		{"TLS 1.1", func(*Config) {}, &tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}, "protocol version", ""},
		{"less than asked for", func(c *Config) { c.MinVersion = tls.VersionTLS13 }, &tls.Config{MaxVersion: tls.VersionTLS12}, "protocol version", ""},
		{"no certificate", func(c *Config) { c.VerifyIncoming = true }, &tls.Config{}, "certificate required", ""},
		{"a stranger's", func(c *Config) { c.VerifyIncoming = true }, &tls.Config{Certificates: own("stranger")}, "certificate required", ""}, // crypto/tls sends no certificate from a CA that the server does not list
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
		state, err := handshake(server, tc.client)
		if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %v, want %q", tc.name, err, tc.want)
		}
		if err == nil && state.NegotiatedProtocol != tc.proto {
			t.Errorf("%s: speaks %q, want %q", tc.name, state.NegotiatedProtocol, tc.proto)
		}
	}
}

// A listener's configuration serves reloaded certificates without being replaced.
func TestHTTPSConfigFollowsReloads(t *testing.T) {
	b := newFixtures(t)
	s, err := New(Config{CertFile: b.cert("server"), KeyFile: b.key("server")})
	if err != nil {
		t.Fatal(err)
	}
	server, err := s.HTTPSConfig()
	if err != nil {
		t.Fatal(err)
	}
	shown := func() string {
		state, err := handshake(server, &tls.Config{InsecureSkipVerify: true})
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
