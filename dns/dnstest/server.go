package dnstest

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/catalog/pkg/owndelay/delaytest"
	"muster/contrib/testkit/testwait"
	"muster/dns/resolve"
	"muster/dns/server"
)

// StartServer starts a server on loopback for the duration of the test.
func StartServer(t testing.TB, src resolve.Source, change func(*resolve.Config)) (*server.Server, resolve.Config) {
	t.Helper()
	cfg := resolve.DefaultConfig()
	cfg.Addrs = []string{"127.0.0.1:0"}
	if change != nil {
		change(&cfg)
	}
	s, err := server.New(cfg, src, server.Deps{Deps: NewDeps(), OwnDelay: delaytest.Start(t).Meter})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s, cfg
}

// QueryServer sends one query over "udp" or "tcp".
func QueryServer(t *testing.T, network, addr, name string, qtype uint16) *mdns.Msg {
	t.Helper()
	m := new(mdns.Msg)
	m.SetQuestion(name, qtype)
	reply, _, err := (&mdns.Client{Net: network, Timeout: testwait.Timeout}).Exchange(m, addr)
	if err != nil {
		t.Fatalf("%s %s: %v", network, name, err)
	}
	return reply
}

// AnswerIPs returns the sorted IPv4 addresses of an answer, joined by spaces.
func AnswerIPs(m *mdns.Msg) string {
	var out []string
	for _, rr := range m.Answer {
		if a, ok := rr.(*mdns.A); ok {
			out = append(out, a.A.String())
		}
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

// PortOf returns an address's port as text.
func PortOf(a netip.AddrPort) string { _, p, _ := net.SplitHostPort(a.String()); return p }

// Slow marks a test that takes about a second or more. It is skipped with -short, and otherwise runs in parallel.
func Slow(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow")
	}
	t.Parallel()
}

// Serve starts a DNS server on loopback, over UDP and TCP, and returns its address. It serves until the test ends.
func Serve(t *testing.T, serve func(network string, w mdns.ResponseWriter, query *mdns.Msg)) (addr string) {
	t.Helper()
	l, pc := Listen(t)
	for network, s := range map[string]*mdns.Server{"tcp": {Listener: l}, "udp": {PacketConn: pc}} {
		s.Handler = mdns.HandlerFunc(func(w mdns.ResponseWriter, q *mdns.Msg) { serve(network, w, q) })
		started, done := make(chan struct{}), make(chan struct{})
		s.NotifyStartedFunc = func() { close(started) }
		go func() {
			defer close(done)
			_ = s.ActivateAndServe()
		}()
		<-started
		t.Cleanup(func() {
			_ = s.Shutdown()
			<-done
		})
	}
	return l.Addr().String()
}

// Listen finds a port on loopback that is free over UDP and TCP, and binds both.
func Listen(t *testing.T) (net.Listener, net.PacketConn) {
	t.Helper()
	for range 10 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		pc, err := net.ListenPacket("udp", l.Addr().String())
		if err == nil {
			return l, pc
		}
		_ = l.Close()
	}
	t.Fatal("no port is free over UDP and TCP")
	return nil, nil
}
