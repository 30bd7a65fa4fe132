package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/pkg/owndelay/delaytest"
	"muster/consensus/certs"
	"muster/contrib/testkit/testwait"
)

// certDir creates certificates in a directory, as NAME.pem and NAME-key.pem.
type certDir struct {
	t   *testing.T
	dir string
}

// newCertDir creates two CAs, "ca" and "other", and one certificate for each kind of peer.
func newCertDir(t *testing.T) certDir {
	s := certDir{t, t.TempDir()}
	// Virtual time starts in the year 2000, so this one-day certificate has long expired.
	synctest.Test(t, func(t *testing.T) {
		s.authority("ca")
		s.authority("other")
		s.issue("ca", "expired", certs.RoleServer, "dc1", 24*time.Hour)
	})
	const year = 365 * 24 * time.Hour
	s.issue("ca", "server", certs.RoleServer, "dc1", year)
	s.issue("ca", "client", certs.RoleClient, "dc1", year)
	s.issue("ca", "cli", certs.RoleCLI, "dc1", year)
	s.issue("ca", "server-dc2", certs.RoleServer, "dc2", year)
	s.issue("ca", "wildcard", certs.RoleClient, "dc1", year, "*.dc1.consul")
	s.issue("other", "stranger", certs.RoleServer, "dc1", year)
	return s
}

func (s certDir) cert(name string) string { return filepath.Join(s.dir, name+".pem") }

func (s certDir) key(name string) string { return filepath.Join(s.dir, name+"-key.pem") }

// save writes a certificate and its key, replacing any of that name.
func (s certDir) save(name string, p certs.PEM, err error) {
	s.t.Helper()
	err = errors.Join(err, os.RemoveAll(s.cert(name)), os.RemoveAll(s.key(name)), p.Save(s.cert(name), s.key(name)))
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s certDir) authority(name string) {
	p, err := certs.NewAuthority(certs.AuthorityOptions{CommonName: name, Lifetime: 100 * 365 * 24 * time.Hour})
	s.save(name, p, err)
}

func (s certDir) issue(ca, name string, role certs.Role, dc string, life time.Duration, names ...string) {
	s.t.Helper()
	a, err := certs.ReadAuthority(s.cert(ca), s.key(ca))
	if err != nil {
		s.t.Fatal(err)
	}
	p, err := a.Issue(certs.IssueOptions{Role: role, Datacenter: dc, Domain: "consul", Lifetime: life, DNSNames: names})
	s.save(name, p, err)
}

// store loads the CA "ca" and the certificate own, if that is not empty.
func (s certDir) store(own string, adjust func(*certs.Config)) *certs.Store {
	s.t.Helper()
	cfg := certs.Config{CAFile: s.cert("ca"), Datacenter: "dc1", Domain: "consul"}
	if own != "" {
		cfg.CertFile, cfg.KeyFile = s.cert(own), s.key(own)
	}
	if adjust != nil {
		adjust(&cfg)
	}
	store, err := certs.New(cfg)
	if err != nil {
		s.t.Fatal(err)
	}
	return store
}

// verifyAll enables all checks of a server.
func verifyAll(c *certs.Config) {
	c.Server, c.VerifyIncoming, c.VerifyOutgoing, c.VerifyServerHostname = true, true, true, true
}

// pair reads a certificate without a Store, which would refuse bad ones.
func (s certDir) pair(name string) tls.Certificate {
	s.t.Helper()
	pair, err := tls.LoadX509KeyPair(s.cert(name), s.key(name))
	if err != nil {
		s.t.Fatal(err)
	}
	return pair
}

// speak connects without this package's dialer, presents own unless it is nil, sends a protocol byte, and returns the
// answer.
func speak(t *testing.T, addr string, own *tls.Certificate, secure bool, proto byte) string {
	t.Helper()
	raw, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	return speakOn(t, raw, own, secure, proto)
}

// speakOn is like speak on an open connection, which it closes.
func speakOn(t *testing.T, raw net.Conn, own *tls.Certificate, secure bool, proto byte) string {
	t.Helper()
	defer raw.Close()
	raw.SetDeadline(time.Now().Add(testwait.Timeout))
	c := raw
	if secure {
		raw.Write([]byte{ProtoTLS})
		cfg := &tls.Config{InsecureSkipVerify: true}
		if own != nil {
			cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own, nil }
		}
		c = tls.Client(raw, cfg)
	}
	c.Write([]byte{proto}) // a failure shows in the answer
	got := make([]byte, 2)
	n, err := io.ReadFull(c, got)
	if ne, ok := errors.AsType[net.Error](err); ok && ne.Timeout() {
		t.Error("the connection was left open without an answer")
	}
	return string(got[:n])
}

// The server's settings decide which peers may use which protocol.
func TestProtocolAuthorization(t *testing.T) {
	s := newCertDir(t)
	peers := []string{"server", "client", "cli", "server-dc2", "wildcard", "stranger", "expired", "nothing", "plain text"}
	for _, tc := range []struct {
		name     string
		settings func(*certs.Config) // nil: TLS is off
		own      string              // the server's certificate
		raft     string              // the peers that may use it
		rpc      string
	}{
		{"off", nil, "", "plain text", "plain text"},
		{"ready for TLS", func(c *certs.Config) {}, "server",
			"server client cli server-dc2 wildcard stranger expired nothing plain text", "server client cli server-dc2 wildcard stranger expired nothing plain text"},
		{"verify_outgoing and names", func(c *certs.Config) { c.VerifyServerHostname = true }, "server",
			"server client cli server-dc2 wildcard stranger expired nothing plain text", "server client cli server-dc2 wildcard stranger expired nothing plain text"},
		{"verify_incoming", func(c *certs.Config) { c.VerifyIncoming = true }, "server",
			"server client cli server-dc2 wildcard", "server client cli server-dc2 wildcard"},
		{"everything", verifyAll, "server", "server", "server client cli server-dc2 wildcard"},
		{"nothing to show", func(c *certs.Config) { c.VerifyOutgoing = true }, "", "plain text", "plain text"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cfg := Config{}
			if tc.settings != nil {
				cfg.TLS = s.store(tc.own, tc.settings)
			}
			m, _ := start(t, cfg)
			echo(t, m.Layer(ProtoRaft), "r>")
			echo(t, m.Layer(ProtoRPC), "c>")
			for proto, want := range map[byte][2]string{ProtoRaft: {"r>", tc.raft}, ProtoRPC: {"c>", tc.rpc}} {
				for _, peer := range peers {
					var own *tls.Certificate
					if peer != "nothing" && peer != "plain text" {
						pair := s.pair(peer)
						own = &pair
					}
					answer := ""
					if strings.Contains(" "+want[1]+" ", " "+peer+" ") {
						answer = want[0]
					}
					if got := speak(t, m.Addr().String(), own, peer != "plain text", proto); got != answer {
						t.Errorf("%s with protocol %d: answered %q, want %q", peer, proto, got, answer)
					}
				}
			}
		})
	}
}

func TestRefusalReasonsAreLogged(t *testing.T) {
	s := newCertDir(t)
	for _, tc := range []struct {
		name   string
		tls    TLS
		peer   string // certificate; "" for plain text
		reason string
	}{
		{"plain text", s.store("server", verifyAll), "", "verify_incoming"},
		{"raft of a client", s.store("server", verifyAll), "client", "its certificate is not that of server.dc1.consul, but of client.dc1.consul, localhost"},
		{"another CA", s.store("server", verifyAll), "stranger", "signed by unknown authority"},
		{"expired", s.store("server", verifyAll), "expired", "certificate has expired"},
		{"TLS is off", nil, "server", "not configured here"},
		{"no certificate here", s.store("", nil), "server", "has no certificate"},
	} {
		m, log := start(t, Config{TLS: tc.tls})
		echo(t, m.Layer(ProtoRaft), "r>")
		var own *tls.Certificate
		if tc.peer != "" {
			pair := s.pair(tc.peer)
			own = &pair
		}
		if got := speak(t, m.Addr().String(), own, tc.peer != "", ProtoRaft); got != "" {
			t.Errorf("%s: answered %q", tc.name, got)
		}
		// The peer can see the refusal before it is logged.
		testwait.Until(t, "a log line", func() bool { return log.String() != "" })
		if !strings.Contains(log.String(), tc.reason) || !strings.Contains(log.String(), "remote=127.0.0.1:") {
			t.Errorf("%s: log %q has no %q", tc.name, log, tc.reason)
		}
	}
}

// The dialer's settings decide which server certificates it accepts.
func TestDialerVerifiesServers(t *testing.T) {
	s := newCertDir(t)
	outgoing := func(c *certs.Config) { c.VerifyOutgoing = true }
	names := func(c *certs.Config) { c.VerifyServerHostname = true }
	for _, tc := range []struct {
		name     string
		settings func(*certs.Config)
		server   string // its certificate
		dc       string
		want     string // expected error text; "" for success
	}{
		{"a server", names, "server", "", ""},
		{"a server, by datacenter", names, "server", "dc1", ""},
		{"a server elsewhere", names, "server-dc2", "dc2", ""},
		{"a server of elsewhere, here", names, "server-dc2", "", "not that of server.dc1.consul, but of server.dc2.consul"},
		{"a server of here, elsewhere", names, "server", "dc2", "not that of server.dc2.consul"},
		{"a client", names, "client", "", "not that of server.dc1.consul"},
		{"a client with a wildcard", names, "wildcard", "", "not that of server.dc1.consul"},
		{"a client, names do not matter", outgoing, "client", "", ""},
		{"one that cannot serve", outgoing, "cli", "", "incompatible key usage"},
		{"of another CA", outgoing, "stranger", "", "signed by unknown authority"},
		{"expired", outgoing, "expired", "", "expired"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m, _ := start(t, Config{TLS: fixedTLS{tls: &tls.Config{Certificates: []tls.Certificate{s.pair(tc.server)}}}})
			echo(t, m.Layer(ProtoRPC), "c>")
			d := NewDialer(Config{TLS: s.store("", tc.settings)})
			defer d.Close()
			c, err := d.DialContext(t.Context(), tc.dc, m.Addr().String())
			if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
				t.Fatalf("%v, want %q", err, tc.want)
			}
			if err == nil {
				defer c.Close()
				if got, err := read(c, 2); got != "c>" {
					t.Errorf("answered %q, %v", got, err)
				}
			}
		})
	}
}

// fixedTLS presents one certificate without validating it.
type fixedTLS struct{ tls *tls.Config }

func (f fixedTLS) VerifyIncoming() bool                    { return true }
func (f fixedTLS) VerifyOutgoing() bool                    { return true }
func (f fixedTLS) ServerConfig() *tls.Config               { return f.tls }
func (f fixedTLS) ClientConfig(string) *tls.Config         { return nil }
func (f fixedTLS) IsServer(tls.ConnectionState) bool       { return false }
func (f fixedTLS) Expiry() time.Time                       { return time.Time{} }
func (f fixedTLS) AuthorizeRaft(tls.ConnectionState) error { return nil }

// Without verify_outgoing nothing changes on the wire.
func TestDialingInPlainText(t *testing.T) {
	s := newCertDir(t)
	m, _ := start(t, Config{})
	echo(t, m.Layer(ProtoRPC), "c>")
	d := NewDialer(Config{TLS: s.store("client", nil)})
	defer d.Close()
	c, err := d.Dial(m.Addr().String(), testwait.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := read(c, 2); got != "c>" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestServersTalkBehindTLS(t *testing.T) {
	s := newCertDir(t)
	policy := s.store("server", verifyAll)
	a, _ := start(t, Config{TLS: policy})
	b, _ := start(t, Config{TLS: policy})
	for proto, tag := range map[byte]string{ProtoRaft: "raft:", ProtoRPC: "rpc:"} {
		echo(t, b.Layer(proto), tag)
		c, err := a.Layer(proto).Dial(b.Addr().String(), testwait.Timeout)
		if err != nil {
			t.Fatal(err)
		}
		io.WriteString(c, "ping")
		if got, err := read(c, len(tag)+4); got != tag+"ping" {
			t.Errorf("%q, %v", got, err)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}

// Reloaded certificates apply to new connections, and open connections continue.
func TestReloadUnderLiveConnections(t *testing.T) {
	s := newCertDir(t)
	s.issue("ca", "mine", certs.RoleServer, "dc1", time.Hour)
	policy := s.store("mine", verifyAll)
	m, _ := start(t, Config{TLS: policy})
	echo(t, m.Layer(ProtoRaft), "r>")
	old, err := m.Layer(ProtoRaft).Dial(m.Addr().String(), testwait.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	server, stranger := s.pair("server"), s.pair("stranger")
	// Replace the CA, so that the old servers are no longer trusted and new ones are.
	s.authority("ca")
	s.issue("ca", "mine", certs.RoleServer, "dc1", time.Hour)
	s.issue("ca", "newcomer", certs.RoleServer, "dc1", time.Hour)
	newcomer := s.pair("newcomer")
	if got, err := read(old, 2); got != "r>" {
		t.Fatalf("%q, %v", got, err)
	}
	try := func(when string, want map[*tls.Certificate]string) {
		t.Helper()
		for own, answer := range want {
			if got := speak(t, m.Addr().String(), own, true, ProtoRaft); got != answer {
				t.Errorf("%s: answered %q, want %q", when, got, answer)
			}
		}
		io.WriteString(old, "ping")
		if got, err := read(old, 4); got != "ping" {
			t.Errorf("%s: the open connection says %q, %v", when, got, err)
		}
	}
	try("before", map[*tls.Certificate]string{&server: "r>", &newcomer: "", &stranger: ""})
	if err := policy.Reload(); err != nil {
		t.Fatal(err)
	}
	try("after", map[*tls.Certificate]string{&server: "", &newcomer: "r>", &stranger: ""})
	if _, err := m.Layer(ProtoRaft).Dial(m.Addr().String(), testwait.Timeout); err != nil {
		t.Errorf("the port does not accept its own certificate: %v", err)
	}
}

func TestHungHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := certDir{t, t.TempDir()}
		s.authority("ca")
		s.issue("ca", "server", certs.RoleServer, "dc1", time.Hour)
		m, log, connect := startOnPipes(t, Config{TLS: s.store("server", verifyAll), HandshakeTimeout: time.Second, FirstByteTimeout: time.Hour, MaxPerSource: 30})
		echo(t, m.Layer(ProtoRPC), "c>")
		var hung []net.Conn
		for range 20 {
			hung = append(hung, connect(ProtoTLS))
		}
		server := s.pair("server")
		if got := speakOn(t, connect(), &server, true, ProtoRPC); got != "c>" {
			t.Errorf("answered %q while others hang", got)
		}
		for _, c := range hung {
			if _, err := read(c, 1); err == nil {
				t.Error("a hung handshake was answered")
			} else if ne, ok := errors.AsType[net.Error](err); ok && ne.Timeout() {
				t.Fatal("a hung handshake was not cut off")
			}
		}
		synctest.Wait() // the timeout closes the connection before the refusal is logged
		if got := log.String(); !strings.Contains(got, "MTU") || strings.Contains(got, "refused") {
			t.Errorf("log: %s", log)
		}
	})
}

// A connection counts toward the limit before its handshake, so that handshakes cannot pile up.
func TestHandshakesCountPerSource(t *testing.T) {
	s := newCertDir(t)
	m, log := start(t, Config{TLS: s.store("server", verifyAll), HandshakeTimeout: time.Hour, MaxPerSource: 2})
	dial(t, m, ProtoTLS)
	dial(t, m, ProtoTLS)
	if _, err := read(dial(t, m), 1); err == nil {
		t.Error("a third was answered")
	}
	if !strings.Contains(log.String(), "too many from this address") {
		t.Errorf("log: %s", log)
	}
	if err := m.Close(); err != nil { // with two handshakes in progress
		t.Error(err)
	}
}

// A server that never completes the handshake cannot block a dial past its timeout or Close.
func TestDialUnresponsiveServer(t *testing.T) {
	s := newCertDir(t)
	const addr = "127.0.0.1:8300"
	dialMute := func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go io.Copy(io.Discard, far)
		return near, nil
	}
	policy := s.store("client", func(c *certs.Config) { c.VerifyOutgoing = true })
	for _, tc := range []struct {
		name string
		cfg  Config
		dial func(*Dialer) error
		want error
	}{
		{"its own bound", Config{HandshakeTimeout: 50 * time.Millisecond}, func(d *Dialer) error { _, err := d.Dial(addr, 0); return err }, context.DeadlineExceeded},
		{"the caller's bound", Config{HandshakeTimeout: time.Hour}, func(d *Dialer) error { _, err := d.Dial(addr, 50*time.Millisecond); return err }, context.DeadlineExceeded},
		{"a hang has a name", Config{}, func(d *Dialer) error { _, err := d.Dial(addr, 50*time.Millisecond); return err }, ErrHandshakeHangs},
		{"the caller's end", Config{HandshakeTimeout: time.Hour}, func(d *Dialer) error {
			ctx, cancel := context.WithCancel(context.Background())
			time.AfterFunc(50*time.Millisecond, cancel)
			_, err := d.DialContext(ctx, "", addr)
			return err
		}, context.Canceled},
		{"close", Config{HandshakeTimeout: time.Hour}, func(d *Dialer) error {
			time.AfterFunc(50*time.Millisecond, func() { d.Close() })
			_, err := d.Dial(addr, 0)
			return err
		}, net.ErrClosed},
		{"closed", Config{}, func(d *Dialer) error { d.Close(); _, err := d.Dial(addr, 0); return err }, net.ErrClosed},
	} {
		synctest.Test(t, func(t *testing.T) {
			tc.cfg.TLS, tc.cfg.Dial = policy, dialMute
			d, began := NewDialer(tc.cfg), time.Now()
			if err := tc.dial(d); !errors.Is(err, tc.want) || !strings.HasPrefix(err.Error(), "dial server 127.0.0.1:") {
				t.Errorf("%s: %v, want %v", tc.name, err, tc.want)
			}
			if took := time.Since(began); took > 50*time.Millisecond {
				t.Errorf("%s: dialing took %v", tc.name, took)
			}
			if err := d.Close(); err != nil {
				t.Errorf("%s: %v", tc.name, err)
			}
		})
	}
}

// Close aborts dialed connections without close_notify, which would block on a peer that has stopped reading.
func TestDialerCloseEndsConnections(t *testing.T) {
	s := newCertDir(t)
	policy := s.store("server", verifyAll)
	m, _ := start(t, Config{TLS: policy})
	l := m.Layer(ProtoRPC)
	var raw *countingConn
	d := NewDialer(Config{TLS: policy, Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		raw = &countingConn{Conn: c}
		return raw, err
	}})
	c, err := d.DialContext(t.Context(), "dc1", m.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	served, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	// Fill the socket below TLS, which would remember the failure and skip its close_notify.
	for _, size := range []int{1 << 16, 1 << 10, 1} { // until not even one byte fits
		raw.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
		for err = nil; err == nil; {
			_, err = raw.Write(make([]byte, size))
		}
	}
	writes := raw.writes
	for range 2 {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}
	if raw.writes != writes {
		t.Error("Close wrote to a peer that does not read")
	}
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("read after close: %v", err)
	}
	served.SetDeadline(time.Now().Add(testwait.Timeout))
	if _, err := io.Copy(io.Discard, served); err == nil {
		t.Error("the peer saw a clean close")
	}
}

// countingConn counts the calls of Write.
type countingConn struct {
	net.Conn
	writes int
}

func (c *countingConn) Write(b []byte) (int, error) {
	c.writes++
	return c.Conn.Write(b)
}

func TestPeerThatGivesUpAHandshake(t *testing.T) {
	for patience, want := range map[time.Duration]string{time.Millisecond: "connection refused", time.Second: "MTU"} {
		synctest.Test(t, func(t *testing.T) {
			s := certDir{t, t.TempDir()}
			s.authority("ca")
			s.issue("ca", "server", certs.RoleServer, "dc1", time.Hour)
			_, log, connect := startOnPipes(t, Config{TLS: s.store("server", verifyAll)})

			c := connect(ProtoTLS)
			time.Sleep(patience)
			c.Close()
			synctest.Wait()

			if !strings.Contains(log.String(), want) {
				t.Errorf("after %v, the log lacks %q: %s", patience, want, log)
			}
		})
	}
}

func TestAStarvedAgentBlamesNoMTU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agent := delaytest.Start(t)
		agent.Stall(3 * time.Second)

		near, far := net.Pipe()
		defer far.Close()
		cfg := Config{HandshakeTimeout: time.Second, OwnDelay: agent.Meter}

		err := cfg.handshake(t.Context(), tls.Client(near, &tls.Config{ServerName: "server"}))
		if !errors.Is(err, errStarved) || errors.Is(err, ErrHandshakeHangs) {
			t.Errorf("the error is: %v", err)
		}
	})
}
