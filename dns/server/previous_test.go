//go:build linux

package server_test

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
)

// succeed starts a server with the sockets of the previous one.
func succeed(t *testing.T, previous []*os.File, cert tls.Certificate, change func(*resolve.Config)) *server.Server {
	t.Helper()
	cfg, secure := resolve.DefaultConfig(), &tls.Config{Certificates: []tls.Certificate{cert}, NextProtos: []string{"doq"}}
	change(&cfg)
	s, err := server.New(cfg, dnstest.SourceOf(dnstest.Catalog(t, dnstest.SmallWorld)),
		server.Deps{Deps: dnstest.NewDeps(), Previous: previous, TLS: secure, HTTPS: secure, QUIC: secure})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	server.CloseFiles(previous)
	s.Start()
	return s
}

func listenOn(addrs ...string) func(*resolve.Config) {
	return func(c *resolve.Config) { c.Addrs = addrs }
}

// stop closes a server and keeps its sockets.
func stop(t *testing.T, s *server.Server) []*os.File {
	t.Helper()
	files, err := s.Files()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.CloseFiles(files) })
	_ = s.Close()
	return files
}

func dialDNS(t *testing.T, network, addr string) *mdns.Conn {
	t.Helper()
	c, err := mdns.Dial(network, addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(testwait.Timeout))
	return c
}

// sendQueries asks from enough ports to reach every socket of an address.
func sendQueries(t *testing.T, network, addr string) (all []*mdns.Conn) {
	t.Helper()
	for range 8 {
		c := dialDNS(t, network, addr)
		if err := c.WriteMsg(new(mdns.Msg).SetQuestion("web.service.consul.", mdns.TypeA)); err != nil {
			t.Fatal(err)
		}
		all = append(all, c)
	}
	return all
}

func expectAnswers(t *testing.T, asked []*mdns.Conn) {
	t.Helper()
	for _, c := range asked {
		if r, err := c.ReadMsg(); err != nil || len(r.Answer) != 1 {
			t.Errorf("%s %s: %v, %v", c.RemoteAddr().Network(), c.RemoteAddr(), r, err)
		}
	}
}

func TestQueriesWaitForNextServer(t *testing.T) {
	for listen, hosts := range map[string][]string{"127.0.0.1": {"127.0.0.1"}, "0.0.0.0": {"127.0.0.3"}, "::": {"127.0.0.3", "::1"}} {
		t.Run(listen, func(t *testing.T) {
			testhost.NeedAddrs(t, hosts...)

			first := succeed(t, nil, tls.Certificate{}, listenOn(net.JoinHostPort(listen, "0")))
			files, addr := stop(t, first), first.Addrs()[0]
			var asked []*mdns.Conn
			for _, host := range hosts {
				at := net.JoinHostPort(host, dnstest.PortOf(addr))
				asked = append(asked, sendQueries(t, "udp", at)...)
				asked = append(asked, sendQueries(t, "tcp", at)...)
			}
			succeed(t, files, tls.Certificate{}, listenOn(addr.String(), "127.0.0.1:0"))
			expectAnswers(t, asked)
		})
	}
}

func TestEncryptedPortsStayOpen(t *testing.T) {
	cert, roots := identity(t)
	for _, host := range []string{"127.0.0.1:", "[::]:"} {
		if host == "[::]:" && !testhost.HasAddr("::1") {
			continue
		}
		at := func(tls, https, quic uint16) func(*resolve.Config) {
			list := func(port uint16) []string { return []string{host + strconv.Itoa(int(port))} }
			return func(c *resolve.Config) {
				c.Addrs, c.TLSAddrs, c.HTTPSAddrs, c.QUICAddrs = nil, list(tls), list(https), list(quic)
			}
		}
		first := succeed(t, nil, cert, at(0, 0, 0))
		dot, doh := first.SecureAddrs()
		files := stop(t, first)
		waiting := []*mdns.Conn{dialDNS(t, "tcp", "127.0.0.1:"+dnstest.PortOf(dot[0])), dialDNS(t, "tcp", "127.0.0.1:"+dnstest.PortOf(doh[0]))}
		succeed(t, files, cert, at(dot[0].Port(), doh[0].Port(), first.QUICAddrs()[0].Port()))
		for _, c := range waiting {
			if err := tls.Client(c.Conn, &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}).Handshake(); err != nil {
				t.Errorf("%s: %v", c.RemoteAddr(), err)
			}
		}
	}
}

func TestChangedAddressTakesEffect(t *testing.T) {
	testhost.NeedAddrs(t, "127.0.0.3")

	first := succeed(t, nil, tls.Certificate{}, listenOn("0.0.0.0:0"))
	port := ":" + dnstest.PortOf(first.Addrs()[0])
	succeed(t, stop(t, first), tls.Certificate{}, listenOn("127.0.0.1"+port))
	expectAnswers(t, sendQueries(t, "udp", "127.0.0.1"+port))
	if _, err := net.Dial("tcp", "127.0.0.3"+port); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("the old address over TCP: %v", err)
	}
	c := dialDNS(t, "udp", "127.0.0.3"+port)
	_ = c.WriteMsg(new(mdns.Msg).SetQuestion("web.service.consul.", mdns.TypeA))
	if _, err := c.ReadMsg(); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("the old address over UDP: %v", err)
	}
}

func TestTurnAway(t *testing.T) {
	s := succeed(t, nil, tls.Certificate{}, listenOn("0.0.0.0:0"))
	files, at := stop(t, s), testhost.PreferAddr("127.0.0.3")+":"+dnstest.PortOf(s.Addrs()[0])
	udp, tcp := sendQueries(t, "udp", at), sendQueries(t, "tcp", at)
	done := make(chan struct{})
	defer func() { <-done }()
	ended := make(chan struct{})
	defer close(ended)
	go func() { // as a service that fails again and again
		defer close(done)
		for {
			select {
			case <-ended:
				return
			default:
				server.TurnAway(files)
			}
		}
	}()
	for _, c := range udp {
		if r, err := c.ReadMsg(); err != nil || r.Rcode != mdns.RcodeServerFailure {
			t.Errorf("over UDP: %v, %v", r, err)
		}
	}
	for _, c := range tcp {
		if _, err := c.ReadMsg(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("over TCP: %v, want the end of the connection", err)
		}
	}
}

func TestCloseAnswersNewConnection(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, s *server.Server, _ *slow) {
		c := &mdns.Conn{Conn: connect(t, s, "192.0.2.1")}
		var closing sync.WaitGroup
		defer closing.Wait()
		closing.Go(func() { _ = s.Close() })
		time.Sleep(100 * time.Millisecond) // the query is still on its way
		if err := c.WriteMsg(new(mdns.Msg).SetQuestion("web.service.consul.", mdns.TypeA)); err != nil {
			t.Fatal(err)
		}
		if r, err := c.ReadMsg(); err != nil || len(r.Answer) == 0 {
			t.Errorf("%v, %v", r, err)
		}
	})
}
