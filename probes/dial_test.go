package probes

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog"
)

// No kind of probe contacts a denied address, however it is written, and the result is inconclusive.
func TestEgressPolicy(t *testing.T) {
	asked := map[netip.Addr]bool{}
	no := func(a netip.Addr) error { asked[a] = true; return errors.New("not allowed here") }
	at, dialed := forbiddenListener(t)
	for name, def := range map[string]catalog.CheckDefinition{
		"http":  {HTTP: "http://" + at + "/"},
		"https": {HTTP: "https://" + at + "/"},
		"http2": {HTTP: "http://" + at + "/", HTTP2: true},
		"tcp":   {TCP: at},
		"name":  {TCP: strings.Replace(at, "127.0.0.1", "localhost", 1)},
		"tls":   {TCP: at, TCPUseTLS: true},
		"udp":   {UDP: at},
		"grpc":  {GRPC: at},
		"dns":   {DNS: at, DNSName: "example.com"},
		"icmp":  {ICMP: "127.0.0.1"},
		"v4in6": {TCP: strings.Replace(at, "127.0.0.1", "[::ffff:127.0.0.1]", 1)},
	} {
		t.Run(name, func(t *testing.T) {
			def.Interval = time.Second
			open := map[catalog.Kind]opener{
				catalog.KindHTTP: openHTTP, catalog.KindTCP: openTCP, catalog.KindUDP: openUDP,
				catalog.KindGRPC: openGRPC, catalog.KindDNS: openDNS, catalog.KindICMP: openICMP,
			}[def.Kind()]
			run, done := open(&def, &egress{rule: policyFunc(no)})
			defer done()
			if res := run(t.Context(), &def); res.Status != "" || !strings.Contains(res.Output, "not allowed here") {
				t.Errorf("%+v", res)
			}
		})
	}
	if !asked[netip.MustParseAddr("127.0.0.1")] {
		t.Errorf("asked for %v", asked)
	}
	if n := dialed(); n != 0 {
		t.Errorf("%d connections arrived anyway", n)
	}
}

// forbiddenListener returns an address that nobody may dial, and a function that counts the connections.
func forbiddenListener(t *testing.T) (at string, dialed func() int) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var n atomic.Int32
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			n.Add(1)
			conn.Close()
		}
	}()
	return l.Addr().String(), func() int { l.Close(); <-done; return int(n.Load()) }
}

// selfSigned returns a self-signed certificate for a name, and a CA file that contains it.
func selfSigned(t *testing.T, name string, until time.Time) (tls.Certificate, string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	plan := x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{name}, NotBefore: until.Add(-24 * time.Hour), NotAfter: until,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	der, err := x509.CreateCertificate(rand.Reader, &plan, &plan, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, pemFile(t, "CERTIFICATE", der)
}

// handshakeOnly completes a TLS handshake and then discards input.
func handshakeOnly(cfg *tls.Config) func(*net.TCPConn) {
	return func(c *net.TCPConn) {
		_, _ = io.Copy(io.Discard, tls.Server(c, cfg)) // the probe may reject the handshake
	}
}

// TestBadTLS runs every kind of probe that uses TLS against the same faulty servers.
func TestBadTLS(t *testing.T) {
	later, before := time.Now().Add(time.Hour), time.Now().Add(-time.Hour)
	good, trusted := selfSigned(t, "web.example", later)
	old, expired := selfSigned(t, "web.example", before)
	for _, peer := range []struct {
		name    string
		serve   func(*net.TCPConn)
		ca      string
		server  string // expected server name
		timeout time.Duration
		want    string
	}{
		{"certificate of another", handshakeOnly(&tls.Config{Certificates: []tls.Certificate{good}}), trusted, "db.example", longTimeout, "not db.example"},
		{"certificate that has expired", handshakeOnly(&tls.Config{Certificates: []tls.Certificate{old}}), expired, "web.example", longTimeout, "expired"},
		{"certificate nobody trusts", handshakeOnly(&tls.Config{Certificates: []tls.Certificate{good}}), expired, "web.example", longTimeout, "certificate"},
		{"obsolete version", handshakeOnly(&tls.Config{Certificates: []tls.Certificate{good}, MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}),
			trusted, "web.example", longTimeout, "protocol version"},
		{"handshake never answered", nil, trusted, "web.example", shortTimeout, "no answer within 50ms"},
		{"reset", reset, trusted, "web.example", longTimeout, ""},
		{"something else", answers("220 mail ESMTP\r\n"), trusted, "web.example", longTimeout, ""},
		{"half a handshake", answers("\x16\x03\x03\x40\x00"), trusted, "web.example", longTimeout, "EOF"},
	} {
		at := listen(t, peer.serve)
		base := catalog.CheckDefinition{TLSCAFile: peer.ca, TLSServerName: peer.server}
		for kind, probe := range map[string]struct {
			open opener
			def  func(catalog.CheckDefinition) catalog.CheckDefinition
		}{
			"tcp":  {openTCP, func(d catalog.CheckDefinition) catalog.CheckDefinition { d.TCP, d.TCPUseTLS = at, true; return d }},
			"http": {openHTTP, func(d catalog.CheckDefinition) catalog.CheckDefinition { d.HTTP = "https://" + at; return d }},
			"http2": {openHTTP, func(d catalog.CheckDefinition) catalog.CheckDefinition {
				d.HTTP, d.HTTP2 = "https://"+at, true
				return d
			}},
			"grpc": {openGRPC, func(d catalog.CheckDefinition) catalog.CheckDefinition { d.GRPC, d.GRPCUseTLS = at, true; return d }},
		} {
			t.Run(kind+", "+peer.name, func(t *testing.T) {
				res := runProbe(t, probe.open, probe.def(base), peer.timeout)
				if res.Status != catalog.Critical || !strings.Contains(res.Output, peer.want) {
					t.Errorf("got %s %q, want critical, saying %q", res.Status, res.Output, peer.want)
				}
			})
		}
	}
}

// policyFunc is a Policy made of a function.
type policyFunc func(netip.Addr) error

func (f policyFunc) Allow(a netip.Addr) error { return f(a) }
