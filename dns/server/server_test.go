package server_test

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/state"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
	"muster/dns/client"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
)

func TestSockets(t *testing.T) {
	src := dnstest.SourceOf(dnstest.Catalog(t, dnstest.World))
	s, cfg := dnstest.StartServer(t, src, func(c *resolve.Config) {
		c.Addrs = []string{"127.0.0.1:0", "0.0.0.0:0"}
		c.Limits.InFlight, c.Limits.Forwards = 2, 1 // fewer than the questions below
	})
	for i, addr := range s.Addrs() {
		host := "127.0.0.1"
		if i == 1 {
			host = testhost.PreferAddr("127.0.0.2") // the reply must leave from the address asked, not from the first one
		}
		to := net.JoinHostPort(host, dnstest.PortOf(addr))
		for _, network := range []string{"udp", "tcp"} {
			if got := dnstest.AnswerIPs(dnstest.QueryServer(t, network, to, "web.service.consul.", mdns.TypeA)); got != "10.1.0.1 10.1.0.2" {
				t.Errorf("%s %s: %s", network, to, got)
			}
		}
	}
	addr := s.Addrs()[0].String()
	cfg.OnlyPassing, cfg.AltDomain = true, "alt"
	if err := s.Reload(cfg); err != nil {
		t.Fatal(err)
	}
	if got := dnstest.AnswerIPs(dnstest.QueryServer(t, "udp", addr, "web.service.alt.", mdns.TypeA)); got != "10.1.0.1" {
		t.Errorf("after reload: %s", got)
	}
	for name, change := range map[string]func(*resolve.Config){
		"invalid":  func(c *resolve.Config) { c.RecursorStrategy = "guess" },
		"limits":   func(c *resolve.Config) { c.Limits.Conns++ },
		"loop":     func(c *resolve.Config) { c.Recursors = []string{addr} },
		"wildcard": func(c *resolve.Config) { c.Recursors = []string{"127.0.0.1:" + dnstest.PortOf(s.Addrs()[1])} },
	} {
		bad := cfg
		bad.OnlyPassing = false
		change(&bad)
		if err := s.Reload(bad); catalog.CodeOf(err) != catalog.Invalid {
			t.Errorf("reload with bad %s: %v", name, err)
		}
	}
	if got := dnstest.AnswerIPs(dnstest.QueryServer(t, "udp", addr, "web.service.alt.", mdns.TypeA)); got != "10.1.0.1" {
		t.Errorf("after refused reloads: %s", got)
	}
}

func TestPortTaken(t *testing.T) {
	s, cfg := dnstest.StartServer(t, dnstest.SourceOf(state.New()), nil)
	cfg.Addrs = []string{s.Addrs()[0].String()}
	if _, err := server.New(cfg, dnstest.SourceOf(state.New()), server.Deps{Deps: dnstest.NewDeps()}); err == nil || !strings.Contains(err.Error(), cfg.Addrs[0]) {
		t.Errorf("second server on %s: %v", cfg.Addrs[0], err)
	}
}

func dial(t *testing.T, s *server.Server) *net.TCPConn {
	t.Helper()
	conn, err := net.DialTimeout("tcp", s.Addrs()[0].String(), testwait.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(testwait.Timeout)); err != nil {
		t.Fatal(err)
	}
	return conn.(*net.TCPConn)
}

// frame returns a length-prefixed query with the given ID.
func frame(t testing.TB, id uint16, name string) []byte {
	t.Helper()
	m := new(mdns.Msg)
	m.SetQuestion(name, mdns.TypeA)
	m.Id = id
	m.SetEdns0(1232, false)
	dnstest.ForSlowPath(m)
	msg, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(msg))), msg...)
}

// nextID reads one reply and returns its id.
func nextID(r io.Reader) (uint16, error) {
	var size uint16
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return 0, err
	}
	msg := make([]byte, size)
	if _, err := io.ReadFull(r, msg); err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint16(msg), nil
}

// blockingSource blocks the first query until open is closed.
type blockingSource struct {
	resolve.Source
	first        atomic.Bool
	Unrestricted chan struct{}
}

func (g *blockingSource) View() resolve.View {
	if g.first.CompareAndSwap(false, true) {
		<-g.Unrestricted
	}
	return g.Source.View()
}

// TestPipeline checks that TCP replies overtake a slow one, and that all queries before a half-close are answered. It
// sends more than the 128 that miekg/dns allows by default.
func TestPipeline(t *testing.T) {
	g := &blockingSource{Source: dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), Unrestricted: make(chan struct{})}
	s, _ := dnstest.StartServer(t, g, func(c *resolve.Config) { c.Limits.Resolving = 2 })
	conn := dial(t, s)
	const queries = 300
	go func() {
		for id := range uint16(queries) {
			_, _ = conn.Write(frame(t, id, "web.service.consul."))
		}
		_ = conn.CloseWrite()
	}()
	seen := map[uint16]bool{}
	for range queries - 1 {
		id, err := nextID(conn)
		if err != nil {
			t.Fatalf("after %d replies: %v", len(seen), err)
		}
		seen[id] = true
	}
	close(g.Unrestricted)
	id, err := nextID(conn)
	if err != nil {
		t.Fatal(err)
	}
	seen[id] = true
	if len(seen) != queries {
		t.Errorf("%d queries answered", len(seen))
	}
	if _, err := nextID(conn); !errors.Is(err, io.EOF) {
		t.Errorf("after the last reply: %v", err)
	}
}

func TestTCPLimits(t *testing.T) {
	src := dnstest.SourceOf(dnstest.Catalog(t, dnstest.World))
	s, _ := dnstest.StartServer(t, src, func(c *resolve.Config) {
		c.Limits.ConnsPerHost = 2
		c.Limits.Read = 50 * time.Millisecond
	})
	answered := func(c net.Conn) error {
		if _, err := c.Write(frame(t, 7, "web.service.consul.")); err != nil {
			return err
		}
		_, err := nextID(c)
		return err
	}
	first, second := dial(t, s), dial(t, s)
	for _, c := range []net.Conn{first, second} {
		if err := answered(c); err != nil {
			t.Fatal(err)
		}
	}
	if err := answered(dial(t, s)); err == nil {
		t.Error("a third connection of one host was served")
	}
	if _, err := first.Write(frame(t, 8, "web.service.consul.")[:5]); err != nil {
		t.Fatal(err)
	}
	if _, err := nextID(first); !errors.Is(err, io.EOF) {
		t.Errorf("a query begun and not ended: %v", err)
	}
	if _, err := second.Write([]byte{0xff, 0xff, 0}); err != nil {
		t.Fatal(err)
	}
	if _, err := nextID(second); err == nil {
		t.Error("a query of 65535 octets was read")
	}
	testwait.NoError(t, "a free connection slot", func() error { return answered(dial(t, s)) })
}

func TestIdle(t *testing.T) {
	s, _ := dnstest.StartServer(t, dnstest.SourceOf(state.New()), func(c *resolve.Config) { c.Limits.Idle = 20 * time.Millisecond })
	if _, err := nextID(dial(t, s)); !errors.Is(err, io.EOF) {
		t.Errorf("an idle connection: %v", err)
	}
}

// TestClose checks that Close returns despite an open connection and a silent recursor, and is idempotent.
func TestClose(t *testing.T) {
	dnstest.Slow(t)
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	s, _ := dnstest.StartServer(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) {
		c.Recursors, c.RecursorTimeout = []string{silent.LocalAddr().String()}, time.Hour
	})
	conn := dial(t, s)
	if _, err := conn.Write(frame(t, 1, "example.com.")); err != nil {
		t.Fatal(err)
	}
	if _, _, err := silent.ReadFrom(make([]byte, 512)); err != nil { // wait until the query is forwarded
		t.Fatal(err)
	}
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		_, _ = s.Close(), s.Close()
	}()
	select {
	case <-closed:
	case <-time.After(testwait.Timeout):
		t.Fatal("Close hangs")
	}
	if _, err := net.DialTimeout("tcp", s.Addrs()[0].String(), testwait.Timeout); err == nil {
		t.Error("still listening")
	}
}

// TestAllAddresses checks that "::" serves IPv4 and IPv6, and that replies leave from the queried address.
func TestAllAddresses(t *testing.T) {
	testhost.NeedAddrs(t, "::1")

	s, _ := dnstest.StartServer(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) { c.Addrs = []string{"[::]:0"} })
	if len(s.Addrs()) != 1 {
		t.Fatalf("bound to %v", s.Addrs())
	}
	for _, host := range []string{"127.0.0.1", testhost.PreferAddr("127.0.0.3"), "::1"} {
		to := net.JoinHostPort(host, dnstest.PortOf(s.Addrs()[0]))
		for _, network := range []string{"udp", "tcp"} {
			if got := dnstest.AnswerIPs(dnstest.QueryServer(t, network, to, "web.service.consul.", mdns.TypeA)); got != "10.1.0.1 10.1.0.2" {
				t.Errorf("%s %s: %s", network, to, got)
			}
		}
	}
	if second, err := server.New(configOn(s.Addrs()[0].String()), dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), server.Deps{Deps: dnstest.NewDeps()}); err == nil {
		_ = second.Close()
		t.Error("the port can be taken twice")
	}
}

// TestAllAddressesBesideStub checks that "::" still serves IPv6 if another server has the port on an IPv4 address.
func TestAllAddressesBesideStub(t *testing.T) {
	testhost.NeedAddrs(t, "::1")

	stub, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer stub.Close()
	_, port, _ := net.SplitHostPort(stub.Addr().String())
	dnstest.StartServer(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.World)), func(c *resolve.Config) { c.Addrs = []string{"[::]:" + port} })
	if got := dnstest.AnswerIPs(dnstest.QueryServer(t, "udp", "[::1]:"+port, "web.service.consul.", mdns.TypeA)); got != "10.1.0.1 10.1.0.2" {
		t.Error(got)
	}
}

func configOn(addr string) resolve.Config {
	c := resolve.DefaultConfig()
	c.Addrs = []string{addr}
	return c
}

func TestClientAsksOurServer(t *testing.T) {
	s, _ := dnstest.StartServer(t, dnstest.SourceOf(dnstest.LargeCatalogOf(t, 1, 60)), nil)
	server := s.Addrs()[0].String()
	for _, c := range []struct {
		name, qtype string
		tcp         bool

		rcode, flags, protocol, errors string
		answers, additional            int
		retried                        bool
	}{
		{name: "s1.service.consul", qtype: "a", rcode: "NOERROR", flags: "qr aa rd", protocol: "udp", answers: 1},
		{name: "S1.service.consul.", qtype: "SRV", tcp: true, rcode: "NOERROR", flags: "qr aa rd", protocol: "tcp", answers: 1, additional: 2},
		{name: "s60.service.consul", qtype: "SRV", rcode: "NOERROR", flags: "qr aa rd", protocol: "tcp", answers: 60, additional: 120, retried: true},
		{name: "nope.service.consul", qtype: "A", rcode: "NXDOMAIN", flags: "qr aa rd", protocol: "udp", errors: `0 (Other): no service "nope"`},
		{name: "example.com", qtype: "TYPE65280", rcode: "REFUSED", flags: "qr rd", protocol: "udp", errors: "20 (Not Authoritative): not in a zone of this server"},
	} {
		r, err := client.Query(t.Context(), server, c.name, c.qtype, client.Options{TCP: c.tcp, Timeout: testwait.Timeout})
		if err != nil {
			t.Fatalf("%s %s: %v", c.name, c.qtype, err)
		}
		var errors []string
		for _, e := range r.EDNS.Errors {
			errors = append(errors, e.String())
		}
		if r.Rcode != c.rcode || strings.Join(r.Flags, " ") != c.flags || r.Protocol != c.protocol || r.Retried != c.retried ||
			len(r.Answer) != c.answers || len(r.Additional) != c.additional || strings.Join(errors, "; ") != c.errors {
			t.Errorf("%s %s: %+v, %+v", c.name, c.qtype, r, r.EDNS)
		}
		if r.Server != server || r.Took <= 0 || r.Size < 12 || r.Opcode != "QUERY" || r.EDNS.UDPSize != 1232 {
			t.Errorf("%s %s: %+v", c.name, c.qtype, r)
		}
	}
	r, err := client.Query(t.Context(), server, "S1.service.consul.", "A", client.Options{Timeout: testwait.Timeout})
	if err != nil || r.Question != "S1.service.consul. IN A" || r.Answer[0] != "S1.service.consul. 0 IN A 10.1.0.1" {
		t.Errorf("texts: %+v, %v", r, err)
	}
}
