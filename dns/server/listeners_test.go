//go:build linux

package server_test

import (
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog/pkg/sockets"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
)

// absent is an address that no host has (RFC 5737).
const absent = "203.0.113.77:0"

func listenEverywhereOn(addrs ...string) func(*resolve.Config) {
	return func(c *resolve.Config) {
		c.Addrs = addrs
		c.TLSAddrs = addrs
		c.HTTPSAddrs = addrs
		c.QUICAddrs = addrs
	}
}

// configWith returns the default configuration on a free port, after a change.
func configWith(change func(*resolve.Config)) resolve.Config {
	cfg := resolve.DefaultConfig()
	cfg.Addrs = []string{"127.0.0.1:0"}
	change(&cfg)

	return cfg
}

func requireAnswers(t *testing.T, addr string) {
	t.Helper()
	for _, network := range []string{"udp", "tcp"} {
		if got := dnstest.AnswerIPs(dnstest.QueryServer(t, network, addr, "web.service.consul.", mdns.TypeA)); got == "" {
			t.Errorf("%s %s gives no address", network, addr)
		}
	}
}

func TestEveryProtocolFollowsItsAddresses(t *testing.T) {
	testhost.NeedAddrs(t, "127.0.0.2")

	cert, roots := identity(t)
	s := succeed(t, nil, cert, listenEverywhereOn(absent))

	statuses := s.Listen(configWith(listenEverywhereOn(absent, "127.0.0.1:0")))
	if len(statuses) != 8 {
		t.Fatalf("got %v, want a status for two addresses of four protocols", statuses)
	}
	for _, status := range statuses {
		if errors.Is(status.Err, sockets.ErrAbsent) != (status.Address == absent) {
			t.Errorf("%v: only %s is absent", status, absent)
		}
	}

	plain := s.Addrs()[0].String()
	requireAnswers(t, plain)
	client := &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}
	secure := []string{overTLS(s), overHTTPS(s)}
	for _, addr := range secure {
		conn, err := tls.Dial("tcp", addr, client)
		if err != nil {
			t.Fatalf("the late address %s: %v", addr, err)
		}
		_ = conn.Close()
	}
	dialQUIC(t, s, client)

	s.Listen(configWith(listenEverywhereOn("127.0.0.2:0")))
	requireAnswers(t, s.Addrs()[0].String())
	for _, addr := range append(secure, plain) {
		if _, err := net.Dial("tcp", addr); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("%s was given up, and a connection gets %v", addr, err)
		}
	}
}

func TestAddressIsGivenUpAfterItsLastReply(t *testing.T) {
	asked := make(chan struct{}, 8)
	release := make(chan struct{})
	recursor := dnstest.Serve(t, func(_ string, w mdns.ResponseWriter, q *mdns.Msg) {
		asked <- struct{}{}
		<-release
		_ = w.WriteMsg(new(mdns.Msg).SetRcode(q, mdns.RcodeNameError))
	})
	s, cfg := dnstest.StartServer(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.SmallWorld)), func(c *resolve.Config) {
		c.Recursors = []string{recursor}
		c.RecursorTimeout = testwait.Timeout
	})

	client := dialDNS(t, "udp", s.Addrs()[0].String())
	if err := client.WriteMsg(new(mdns.Msg).SetQuestion("slow.example.", mdns.TypeA)); err != nil {
		t.Fatal(err)
	}
	<-asked

	cfg.Addrs = nil
	time.AfterFunc(50*time.Millisecond, func() { close(release) }) // the test passes with any delay
	s.Listen(cfg)

	if _, err := client.ReadMsg(); err != nil {
		t.Errorf("the query that was waiting for a recursor: %v", err)
	}
}

func TestLateAddressOfARecursorStaysClosed(t *testing.T) {
	const recursor = "127.0.0.2:5353"
	s, cfg := dnstest.StartServer(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.SmallWorld)), func(c *resolve.Config) {
		c.Recursors = []string{recursor}
	})

	cfg.Addrs = append(cfg.Addrs, recursor)
	if status := s.Listen(cfg)[1]; status.Err == nil {
		t.Errorf("the server listens on %s, and would forward to itself", recursor)
	}
	if err := s.Reload(cfg); err != nil {
		t.Errorf("the refused address makes a reload fail: %v", err)
	}
}

type fakeLinks struct{ ofContainers *[]int }

func (l fakeLinks) OfContainers() ([]int, error)  { return *l.ofContainers, nil }
func (fakeLinks) Towards(netip.Addr) (int, error) { return loopbackLink, nil }

var errKeptOut = errors.New("no interface is admitted")

func (l fakeLinks) KeptOut(netip.Addr) error {
	if len(*l.ofContainers) == 0 {
		return errKeptOut
	}

	return nil
}

// startForContainers starts a server whose addresses for containers admit the interfaces in *links.
func startForContainers(t *testing.T, previous []*os.File, links *[]int, cfg resolve.Config) *server.Server {
	t.Helper()
	testhost.SkipUnderGVisor(t, "socket filters")

	deps := server.Deps{Deps: dnstest.NewDeps(), Previous: previous, Links: fakeLinks{links}}
	s, err := server.New(cfg, dnstest.SourceOf(dnstest.Catalog(t, dnstest.SmallWorld)), deps)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })

	server.CloseFiles(previous)
	s.Start()
	return s
}

func requireSilence(t *testing.T, addr string) {
	t.Helper()
	query := new(mdns.Msg).SetQuestion("web.service.consul.", mdns.TypeA)
	for _, network := range []string{"udp", "tcp"} {
		_, _, err := (&mdns.Client{Net: network, Timeout: 200 * time.Millisecond}).Exchange(query, addr)
		if err == nil {
			t.Errorf("%s %s answers a client on an interface that is not admitted", network, addr)
		}
	}
}

// The test's queries arrive on loopback, which has the index 1 in every network namespace.
const loopbackLink, otherLink = 1, 9999

func TestContainerAddressAnswersOnlyItsLinks(t *testing.T) {
	testhost.NeedAddrs(t, "127.0.0.2")

	cfg := configWith(func(c *resolve.Config) { c.ContainerAddrs = []string{"127.0.0.2:0"} })
	links := []int{otherLink}
	s := startForContainers(t, nil, &links, cfg)
	addr := s.ContainerAddrs()[0].String()
	requireSilence(t, addr)

	links = []int{otherLink, loopbackLink}
	s.Listen(cfg)
	requireAnswers(t, addr)

	links = nil
	if !slices.ContainsFunc(s.Listen(cfg), func(s sockets.Status) bool { return errors.Is(s.Err, errKeptOut) }) {
		t.Error("Listen does not report that the containers are kept out")
	}
	requireSilence(t, addr)
}

func TestFilterFollowsTheConfigurationAcrossRestarts(t *testing.T) {
	testhost.NeedAddrs(t, "127.0.0.2")

	links := []int{otherLink}
	s := startForContainers(t, nil, &links, configWith(listenOn("127.0.0.2:0")))
	addr := s.Addrs()[0].String()
	forContainers := configWith(func(c *resolve.Config) { c.ContainerAddrs = []string{addr} })

	s = startForContainers(t, stop(t, s), &links, forContainers)
	requireSilence(t, addr)

	s = startForContainers(t, stop(t, s), &links, configWith(listenOn(addr)))
	requireAnswers(t, addr)

	links = []int{loopbackLink}
	s = startForContainers(t, stop(t, s), &links, forContainers)
	files := stop(t, s)
	waiting := append(sendQueries(t, "udp", addr), sendQueries(t, "tcp", addr)...)
	s = startForContainers(t, files, &links, forContainers)
	expectAnswers(t, waiting)

	// A wildcard takes the place of the socket for containers.
	forContainers.Addrs = []string{"0.0.0.0:" + dnstest.PortOf(s.ContainerAddrs()[0])}
	startForContainers(t, stop(t, s), &links, forContainers)
	requireAnswers(t, addr)
}

func TestTakenPortForContainersDoesNotStopAStart(t *testing.T) {
	other, udp := dnstest.Listen(t)
	defer other.Close()
	defer udp.Close()
	cfg := configWith(listenOn("127.0.0.1:0"))
	cfg.ContainerAddrs = []string{other.Addr().String()}

	s := startForContainers(t, nil, &[]int{loopbackLink}, cfg)

	requireAnswers(t, s.Addrs()[0].String())
	if !slices.ContainsFunc(s.Listen(cfg), func(s sockets.Status) bool { return errors.Is(s.Err, syscall.EADDRINUSE) }) {
		t.Error("Listen does not report the port")
	}
}

func TestOnlyContainersRecurseFromOutsideRecursorNetworks(t *testing.T) {
	testhost.NeedAddrs(t, "127.0.0.2")

	recursor, _ := dnstest.StartServer(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.SmallWorld)), func(c *resolve.Config) {
		c.Domain = "example"
	})

	cfg := configWith(listenOn("127.0.0.1:0"))
	cfg.ContainerAddrs = []string{"127.0.0.2:0"}
	cfg.Recursors = []string{recursor.Addrs()[0].String()}
	cfg.RecursorNetworks = nil
	s := startForContainers(t, nil, &[]int{loopbackLink}, cfg)

	// The later rounds find the caches filled, and TCP connections share theirs.
	for range 5 {
		for _, network := range []string{"udp", "tcp"} {
			r := dnstest.QueryServer(t, network, s.ContainerAddrs()[0].String(), "example.", mdns.TypeSOA)
			if len(r.Answer) == 0 || !r.RecursionAvailable {
				t.Fatalf("%s: a container gets no recursion:\n%v", network, r)
			}

			r = dnstest.QueryServer(t, network, s.Addrs()[0].String(), "example.", mdns.TypeSOA)
			if r.Rcode != mdns.RcodeRefused || r.RecursionAvailable {
				t.Fatalf("%s: the same client gets recursion at an open address:\n%v", network, r)
			}
		}
	}
}

func TestSocketForContainersOpensAndClosesAcrossRestarts(t *testing.T) {
	testhost.NeedAddrs(t, "127.0.0.2")

	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // an open address gets a socket for each

	links := []int{otherLink}
	cfg := configWith(listenOn("127.0.0.1:0"))
	cfg.ContainerAddrs = []string{"127.0.0.2:0"}
	s := startForContainers(t, nil, &links, cfg)
	addr := s.ContainerAddrs()[0].String()
	cfg.ContainerAddrs = []string{addr}

	open := cfg
	open.Addrs = []string{addr}
	s = startForContainers(t, stop(t, s), &links, open)
	for range 10 { // the kernel spreads clients over the sockets
		requireAnswers(t, addr)
	}

	startForContainers(t, stop(t, s), &links, cfg)
	for range 3 {
		requireSilence(t, addr)
	}
}
