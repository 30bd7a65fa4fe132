package httpapi

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/catalog/pkg/sockets"
	"muster/consensus/certs"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
)

// Addresses can share a port, and a wildcard address is reachable over both IP families.
func TestListenOnFamilies(t *testing.T) {
	testhost.NeedAddrs(t, "::1")

	for _, c := range []struct{ listen, reached []string }{
		{[]string{"[::]:"}, []string{"127.0.0.1:", "[::1]:"}},
		{[]string{"0.0.0.0:"}, []string{"127.0.0.1:", "[::1]:"}},
		{[]string{"0.0.0.0:", "[::1]:"}, []string{"127.0.0.1:", "[::1]:"}},
		{[]string{"[::1]:", "127.0.0.1:"}, []string{"127.0.0.1:", "[::1]:"}},
	} {
		bound, port, err := listenOnOnePort(c.listen)
		if err != nil {
			t.Errorf("%v: %v", c.listen, err)
			continue
		}
		for _, host := range c.reached {
			conn, err := net.Dial("tcp", host+port)
			if err != nil {
				t.Errorf("%v: %v", c.listen, err)
				continue
			}
			_ = conn.Close()
		}
		if err := closeAll(bound); err != nil {
			t.Error(err)
		}
	}
}

// listenOnOnePort listens on the same port of several hosts. Another program may take a free port first, so it tries
// others. Hosts that exclude each other fail on all.
func listenOnOnePort(hosts []string) (bound []net.Listener, port string, err error) {
	for range 20 {
		var free net.Listener
		if free, err = net.Listen("tcp", ":0"); err != nil {
			break
		}
		_, port, _ = net.SplitHostPort(free.Addr().String())
		_ = free.Close()
		var addresses []string
		for _, host := range hosts {
			addresses = append(addresses, host+port)
		}
		l := newListeners("http", nil, SocketFile{}, newConnLimit(10, nil, nil))
		err = sockets.StartError(l.set(addresses))
		if err == nil {
			return l.bound(), port, nil
		}

		l.set(nil)
		if !errors.Is(err, syscall.EADDRINUSE) {
			break
		}
	}
	return bound, port, err
}

// A unix socket gets the configured mode and owner. By default only the agent's user may use it.
func TestSocketFile(t *testing.T) {
	own, none := os.Getgid(), 1<<30
	for _, c := range []struct {
		file SocketFile
		mode fs.FileMode // 0: listening must fail
	}{
		{SocketFile{}, 0o600},
		{SocketFile{Mode: 0o660}, 0o660},
		{SocketFile{Mode: 0o660, GID: &own}, 0o660},
		{SocketFile{UID: &none, GID: &none}, 0},
	} {
		if c.mode == 0 && os.Getuid() == 0 {
			continue // root may chown to any user
		}

		dir := testhost.SocketDir(t)
		if err := os.Chown(dir, -1, own); err != nil { // on macOS and FreeBSD, a new file gets the group of its directory
			t.Fatal(err)
		}

		path := filepath.Join(dir, "s")
		ln, err := listen(nil, "tcp", "unix://"+path, c.file)
		if c.mode == 0 {
			if _, left := os.Stat(path); err == nil || left == nil {
				t.Errorf("%+v: %v, and it is there: %v", c.file, err, left == nil)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(path)
		if err != nil || info.Mode().Perm() != c.mode || info.Sys().(*syscall.Stat_t).Gid != uint32(own) {
			t.Errorf("%+v: %v, %v", c.file, info, err)
		}
		if err := ln.Close(); err != nil {
			t.Error(err)
		}
	}
}

// httpsCerts creates a CA and a server certificate, and returns TLS configs for both sides. verify requires client
// certificates.
func httpsCerts(t *testing.T, verify bool) (server, client *tls.Config) {
	t.Helper()
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ca, err := certs.NewAuthority(certs.AuthorityOptions{Lifetime: time.Hour})
	must(err)
	must(ca.Save(file("ca.pem"), file("ca-key.pem")))
	authority, err := certs.ReadAuthority(file("ca.pem"), file("ca-key.pem"))
	must(err)
	own, err := authority.Issue(certs.IssueOptions{Role: certs.RoleServer, Datacenter: "dc1", Domain: "consul", Lifetime: 30 * time.Minute})
	must(err)
	must(own.Save(file("own.pem"), file("own-key.pem")))
	store, err := certs.New(certs.Config{
		CAFile: file("ca.pem"), CertFile: file("own.pem"), KeyFile: file("own-key.pem"),
		VerifyIncoming: verify, Datacenter: "dc1", Domain: "consul",
	})
	must(err)
	server, err = store.HTTPSConfig()
	must(err)
	client = store.ClientConfig("dc1")
	client.MinVersion = tls.VersionTLS12
	return server, client
}

// withTLS adds a TLS address to a fixture.
func withTLS(server *tls.Config) func(*Config, *Deps) {
	return func(c *Config, _ *Deps) { c.TLSAddresses, c.TLS = []string{"127.0.0.1:0"}, server }
}

// getOverTLS requests the leader's address over TLS.
func (f *fixture) getOverTLS(client *tls.Config, http2 bool) (*http.Response, string, error) {
	f.t.Helper()
	transport := &http.Transport{TLSClientConfig: client.Clone(), ForceAttemptHTTP2: http2}
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(f.t.Context(), testwait.Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, "GET", "https://"+f.TLSAddrs()[0].String()+"/v1/status/leader", nil)
	if err != nil {
		f.t.Fatal(err)
	}
	res, err := transport.RoundTrip(req)
	if err != nil {
		return nil, "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return res, string(body), err
}

func TestHTTPS(t *testing.T) {
	server, client := httpsCerts(t, false)
	f := newFixture(t, withTLS(server))
	for want, http2 := range map[string]bool{"HTTP/2.0": true, "HTTP/1.1": false} {
		res, body, err := f.getOverTLS(client, http2)
		if err != nil {
			t.Errorf("%s: %v", want, err)
		} else if res.Proto != want || res.StatusCode != 200 || body != `"127.0.0.1:8300"` {
			t.Errorf("%s: %s, %d %s", want, res.Proto, res.StatusCode, body)
		}
	}
	if got := f.get("/v1/status/leader"); got != `"127.0.0.1:8300"` {
		t.Errorf("in plain text beside it: %s", got)
	}
	// Plain HTTP on the TLS port gets an error, not a redirect.
	status, body := f.rawTo("tcp", f.TLSAddrs()[0].String(), "GET /v1/status/leader HTTP/1.1\r\nHost: localhost\r\n\r\n")
	if status != 400 || !strings.Contains(body, "HTTPS server") {
		t.Errorf("in plain text: %d %s", status, body)
	}
}

func TestHTTPSVerifiesClients(t *testing.T) {
	server, client := httpsCerts(t, true)
	f := newFixture(t, withTLS(server))
	if res, _, err := f.getOverTLS(client, true); err != nil || res.StatusCode != 200 {
		t.Errorf("with a certificate: %v", err)
	}
	client.GetClientCertificate = nil
	if _, _, err := f.getOverTLS(client, false); err == nil || !strings.Contains(err.Error(), "certificate required") {
		t.Errorf("without a certificate: %v", err)
	}
}

func TestHTTPSOnly(t *testing.T) {
	server, client := httpsCerts(t, false)
	f := newFixture(t, func(c *Config, d *Deps) { c.Addresses = nil; withTLS(server)(c, d) })
	if len(f.Addrs()) != 0 {
		t.Errorf("bound to %v", f.Addrs())
	}
	if _, _, err := f.getOverTLS(client, true); err != nil {
		t.Error(err)
	}
}

// A hung handshake ends at the header timeout, and does not delay other clients.
func TestHTTPSHungHandshakes(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the header timeout")
	}
	t.Parallel()
	server, client := httpsCerts(t, false)
	f := newFixture(t, withTLS(server))
	hung, err := net.Dial("tcp", f.TLSAddrs()[0].String())
	if err != nil {
		t.Fatal(err)
	}
	defer hung.Close()
	if _, _, err := f.getOverTLS(client, true); err != nil {
		t.Errorf("beside a hung handshake: %v", err)
	}
	hung.SetReadDeadline(time.Now().Add(testwait.Timeout))
	if _, err := bufio.NewReader(hung).ReadByte(); err != io.EOF {
		t.Errorf("a hung handshake ended with %v", err)
	}
}

func TestNewRefusesHTTPS(t *testing.T) {
	server, _ := httpsCerts(t, false)
	f := newFixture(t, withTLS(server))
	taken := f.TLSAddrs()[0].String()
	for _, c := range []struct {
		cfg  Config
		want string
	}{
		{Config{TLSAddresses: []string{"127.0.0.1:0"}}, "https: there is no certificate"},
		{Config{TLSAddresses: []string{taken}, TLS: server}, "https: listen tcp " + taken},
		{Config{Addresses: []string{"127.0.0.1:0"}, TLSAddresses: []string{"127.0.0.1:0", taken}, TLS: server}, "address already in use"},
	} {
		if _, err := New(c.cfg, f.deps); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v, want %s", c.cfg.TLSAddresses, err, c.want)
		}
	}
}
