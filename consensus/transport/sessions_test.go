package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/consensus/certs"
	"muster/contrib/testkit/memnet"
)

// sessionTest is a client and its servers in virtual time. Each side has its own file of the CA.
type sessionTest struct {
	certDir
	host           *memnet.Process
	server, client *certs.Store
	distrusted     atomic.Bool // the servers' CheckPeer fails
	resumed        atomic.Bool // as the servers' CheckPeer has last seen it
	shown          atomic.Pointer[x509.Certificate]
}

func newSessionTest(t *testing.T, serverLife, clientLife time.Duration) *sessionTest {
	s := &sessionTest{certDir: certDir{t, t.TempDir()}}
	s.host = memnet.New(1).AddHost(netip.MustParseAddr("192.0.2.1")).Start()

	s.authority("ca")
	s.authority("other")
	s.issue("ca", "server", certs.RoleServer, "dc1", serverLife)
	s.issue("ca", "client", certs.RoleClient, "dc1", clientLife)
	s.trust("ca-of-server", "ca")
	s.trust("ca-of-client", "ca")

	s.server = s.store("server", func(c *certs.Config) {
		verifyAll(c)
		c.CAFile = s.cert("ca-of-server")
	})
	s.client = s.store("client", func(c *certs.Config) {
		c.VerifyServerHostname = true
		c.CAFile = s.cert("ca-of-client")
	})
	return s
}

func (s *sessionTest) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// trust writes a CA into a side's file.
func (s *sessionTest) trust(file, ca string) {
	text, err := os.ReadFile(s.cert(ca))
	s.check(err)
	s.check(os.WriteFile(s.cert(file), text, 0o600))
}

// serve starts a server, and returns its address.
func (s *sessionTest) serve(policy TLS) string {
	m, err := Listen(Config{Addr: "192.0.2.1:0", Network: s.host, TLS: policy, CheckPeer: func(peer tls.ConnectionState) error {
		s.resumed.Store(peer.DidResume)
		s.shown.Store(peer.VerifiedChains[0][0])
		if s.distrusted.Load() {
			return errors.New("revoked")
		}
		return nil
	}})
	s.check(err)
	s.t.Cleanup(func() { m.Close() })

	echo(s.t, m.Layer(ProtoRPC), ">")
	echo(s.t, m.Layer(ProtoRaft), ">")
	m.Start()
	return m.Addr().String()
}

// connect returns a connection that a server has admitted, or nil.
func (s *sessionTest) connect(policy TLS, proto byte, addr string) net.Conn {
	m := newMux(nil, Config{TLS: policy, Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
		return s.host.Dial(ctx, new(net.Dialer), network, addr)
	}})
	s.t.Cleanup(func() { m.Close() })

	c, err := m.Layer(proto).Dial(addr, time.Second)
	if err != nil {
		return nil
	}
	if _, err := read(c, 1); err != nil {
		return nil
	}
	return c
}

// Outcomes of a connection.
const (
	refused = "refused"
	full    = "a full handshake"
	resumed = "resumed"
)

func (s *sessionTest) expect(want string, policy TLS, proto byte, addr string) {
	s.t.Helper()

	got := full
	if s.connect(policy, proto, addr) == nil {
		got = refused
	} else if s.resumed.Load() {
		got = resumed
	}

	if got != want {
		s.t.Errorf("the connection to %s: %s, want %s", addr, got, want)
	}
}

func TestASessionOpensNoDoor(t *testing.T) {
	const short, long = time.Hour, 10 * time.Hour

	for name, row := range map[string]struct {
		serverLife, clientLife time.Duration
		then                   func(*sessionTest)
		want                   string
	}{
		"time passes":                      {long, long, func(*sessionTest) { time.Sleep(2 * short) }, resumed},
		"the client's certificate expires": {long, short, func(*sessionTest) { time.Sleep(short + time.Second) }, refused},
		"the server's certificate expires": {short, long, func(*sessionTest) { time.Sleep(short + time.Second) }, refused},
		"the client is revoked":            {long, long, func(s *sessionTest) { s.distrusted.Store(true) }, refused},
		"the server reloads":               {long, long, func(s *sessionTest) { s.check(s.server.Reload()) }, full},
		"the server drops the CA": {long, long, func(s *sessionTest) {
			s.trust("ca-of-server", "other")
			s.check(s.server.Reload())
		}, refused},
		"the client drops the CA": {long, long, func(s *sessionTest) {
			s.trust("ca-of-client", "other")
			s.check(s.client.Reload())
		}, refused},
		"the client gets a new certificate": {long, long, func(s *sessionTest) {
			s.issue("ca", "client", certs.RoleClient, "dc1", long)
			s.check(s.client.Reload())
		}, full},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSessionTest(t, row.serverLife, row.clientLife)
				addr := s.serve(s.server)
				s.expect(full, s.client, ProtoRPC, addr)
				s.expect(resumed, s.client, ProtoRPC, addr)

				row.then(s)

				s.expect(row.want, s.client, ProtoRPC, addr)
				if !s.shown.Load().Equal(s.client.Own().Leaf) {
					t.Error("the server has not seen the client's present certificate")
				}
			})
		})
	}
}

func TestASessionKeepsItsRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSessionTest(t, time.Hour, time.Hour)
		addr := s.serve(s.server)

		s.expect(full, s.server, ProtoRPC, addr)
		s.expect(resumed, s.server, ProtoRaft, addr)

		s.expect(full, s.client, ProtoRPC, addr)
		s.expect(refused, s.client, ProtoRaft, addr)
		if !s.resumed.Load() {
			t.Error("the refused connection has not resumed the session")
		}
	})
}

// lateExpiry hides the end of an agent's own certificate, so that only its peer ends the connection.
type lateExpiry struct{ *certs.Store }

func (lateExpiry) Expiry() time.Time { return time.Now().Add(1000 * time.Hour) }

func TestAResumedConnectionEndsWithItsCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSessionTest(t, 10*time.Hour, time.Hour)
		addr := s.serve(s.server)
		s.expect(full, s.client, ProtoRPC, addr)

		c := s.connect(lateExpiry{s.client}, ProtoRPC, addr)
		if c == nil || !s.resumed.Load() {
			t.Fatal("the session is not resumed")
		}

		_, err := c.Read(make([]byte, 1))
		if late := time.Since(s.client.Expiry()); err == nil || late.Abs() > time.Second {
			t.Errorf("the connection ends %v after the certificate, with %v", late, err)
		}
	})
}

func TestEachServerHasItsOwnSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSessionTest(t, time.Hour, time.Hour)
		servers := []string{s.serve(s.server), s.serve(s.store("server", verifyAll))}

		for _, want := range []string{full, resumed} {
			for _, addr := range servers {
				s.expect(want, s.client, ProtoRPC, addr)
			}
		}
	})
}

// withoutSessions is the policy of the releases that resume nothing.
type withoutSessions struct{ *certs.Store }

func (w withoutSessions) ServerConfig() *tls.Config {
	c := w.Store.ServerConfig()
	c.SessionTicketsDisabled = true
	return c
}

func (w withoutSessions) ClientConfig(datacenter string) *tls.Config {
	c := w.Store.ClientConfig(datacenter)
	c.ClientSessionCache = nil
	return c
}

func TestPeersWithoutSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSessionTest(t, time.Hour, time.Hour)
		current := s.serve(s.server)
		older := s.serve(withoutSessions{s.server})

		for range 2 {
			s.expect(full, withoutSessions{s.client}, ProtoRPC, current)
			s.expect(full, s.client, ProtoRPC, older)
		}
	})
}

func TestAConnectionTellsTheEarlierExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSessionTest(t, time.Hour, 10*time.Hour)

		c := s.connect(s.client, ProtoRPC, s.serve(s.server))
		if got, want := c.(*conn).Expiry(), s.server.Expiry(); !got.Equal(want) {
			t.Errorf("it expires at %v, want %v", got, want)
		}
	})
}
