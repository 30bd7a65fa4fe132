package gossip

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
)

// wildcard makes an agent listen on all addresses and advertise one.
func wildcard(advertise string) func(*Config) {
	return func(c *Config) {
		c.Bind, c.Advertise, c.Dev = netip.MustParseAddrPort("[::]:0"), netip.AddrPortFrom(netip.MustParseAddr(advertise), 0), true
	}
}

// Agents that listen on all addresses form a pool, whichever IP family each advertises.
func TestMixedIPFamilies(t *testing.T) {
	t.Parallel()
	testhost.NeedAddrs(t, "::1")

	third := testhost.PreferAddr("127.0.0.2")
	form(t, agent("a", wildcard("127.0.0.1")), agent("b", wildcard("::1")), agent("c", wildcard(third)))
}

// Agents that each listen on one address of either family reach each other over UDP, and log no network fault.
func TestMoveToIPv6(t *testing.T) {
	t.Parallel()
	testhost.NeedAddrs(t, "::1")
	var j logBuffer
	six := func(c *Config) { c.Bind = netip.MustParseAddrPort("[::1]:0") }
	pools := form(t, agent("a", withLog(&j)), agent("b", withLog(&j), six), agent("c", withLog(&j), six))
	for _, p := range pools { // sends packets between all members
		if err := p.SetTags(map[string]string{"seen": "1"}); err != nil {
			t.Error(err)
		}
	}
	await(t, pools[0], "all to have told", func(members map[string]Member) bool {
		for _, m := range members {
			if m.Tags["seen"] != "1" {
				return false
			}
		}
		return true
	})
	for _, p := range pools {
		for _, other := range pools {
			if other == p {
				continue
			}
			testwait.NoError(t, p.cfg.Name+" to reach "+other.cfg.Name, func() error {
				_, err := p.running().Ping(other.cfg.Name, other.transport.(*Sockets).tcp.Addr())
				return err
			})
		}
	}
	if lines := j.lines("misconfigured"); lines != nil {
		t.Error(lines)
	}
}

// An agent that listens on all addresses does not join itself at any of them.
func TestJoinItself(t *testing.T) {
	testhost.NeedAddrs(t, "::1")
	a := start(t, agent("a", wildcard("127.0.0.1")))
	for _, host := range []string{"::1", "127.0.0.1", "::1%lo"} {
		if n, err := a.Join(t.Context(), []string{net.JoinHostPort(host, portOf(a))}); n != 0 || !errors.Is(err, ErrOnlySelf) {
			t.Errorf("%s: %d answered, %v", host, n, err)
		}
	}
}

// A join address may have a zone. The loopback address accepts one, although it needs none.
func TestJoinWithZone(t *testing.T) {
	testhost.NeedAddrs(t, "::1")

	b := start(t, agent("b", func(c *Config) { c.Bind = netip.MustParseAddrPort("[::1]:0") }))
	a := start(t, agent("a", wildcard("::1")))
	if n, err := a.Join(t.Context(), []string{"[::1%" + testhost.LoopbackName(t) + "]:" + portOf(b)}); n != 1 || err != nil {
		t.Errorf("%d answered, %v", n, err)
	}
}

// If there is no route to a member's advertised address, its alternate address is tried.
func TestFallbackAddr(t *testing.T) {
	testhost.NeedAddrs(t, "127.0.0.2")

	alt := func(c *Config) {
		c.Bind, c.Tags = netip.MustParseAddrPort("127.0.0.2:0"), map[string]string{TagAltAddr: "::1"}
	}
	a := form(t, agent("a"), agent("b", alt))[0]
	for _, c := range []struct {
		to   string
		err  error
		want string
	}{
		{"127.0.0.2:8301", syscall.ENETUNREACH, "[::1]:8301"},
		{"127.0.0.2:8301", &net.OpError{Err: &net.AddrError{Err: "non-IPv4 address"}}, "[::1]:8301"},
		{"127.0.0.2:8301", syscall.ECONNREFUSED, ""},
		{"127.0.0.2:8301", nil, ""},
		{"127.0.0.1:8301", syscall.ENETUNREACH, ""},
	} {
		got := a.transport.(*Sockets).fallbackAddr(netip.MustParseAddrPort(c.to), c.err)
		if text := got.String(); got.IsValid() != (c.want != "") || got.IsValid() && text != c.want {
			t.Errorf("%s after %v: %s, want %q", c.to, c.err, text, c.want)
		}
	}
}

// A relay forwards packets only to members.
func TestRelay(t *testing.T) {
	t.Parallel()
	testhost.NeedAddrs(t, "::1")
	var j logBuffer
	pools := form(t, agent("a"), agent("b", func(c *Config) { c.Tags = map[string]string{TagAltAddr: "::1"} }), agent("c", withLog(&j)))
	a, c := pools[0], pools[2]
	if by := a.addrBook.relay(); by != pools[1].Addr() {
		t.Fatalf("a relays by %v", by)
	}
	refuse, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer refuse.Close()
	pass := func(b []byte, from string) {
		t.Helper()
		if !pools[1].transport.(*Sockets).forward(b, netip.MustParseAddr(from)) {
			t.Fatal("it was treated as a memberlist packet")
		}
	}
	const odd, even = 200, 201 // not message types of memberlist
	pass(wrapForRelay([]byte("to a stranger"), refuse.LocalAddr().(*net.UDPAddr).AddrPort()), "::1")
	pass([]byte{relayMark, 1}, "::1")
	pass(wrapForRelay(wrapForRelay([]byte{odd}, c.Addr()), c.Addr()), "::1")
	pass(wrapForRelay([]byte{even}, c.Addr()), "127.0.0.9") // an IPv4 sender needs no relay
	pass(wrapForRelay([]byte{odd}, c.Addr()), "::1")
	testwait.Until(t, "the forwarded packet", func() bool { return j.lines("(200)") != nil })
	if j.lines("(201)") != nil {
		t.Error("a packet was passed on within one family")
	}
	if err := refuse.SetReadDeadline(time.Now().Add(10 * time.Millisecond)); err != nil { // a forwarded packet would have arrived before
		t.Fatal(err)
	}
	if n, _, err := refuse.ReadFrom(make([]byte, 99)); err == nil {
		t.Errorf("a non-member got %d bytes", n)
	}
}

// An agent on all addresses restarts and advertises another one. The others switch to it, although it answers at both.
func TestAdvertiseOtherFamily(t *testing.T) {
	t.Parallel()
	testhost.NeedAddrs(t, "::1")
	var j logBuffer
	at := func(advertise, alt string) func(*Config) {
		return func(c *Config) {
			wildcard(advertise)(c)
			c.Tags = map[string]string{TagAltAddr: alt}
			c.Logger = slog.New(slog.NewTextHandler(&j, nil))
		}
	}
	pools := form(t, agent("a", at("127.0.0.1", "::1")), agent("b", at("127.0.0.1", "::1")), agent("c", at("127.0.0.1", "::1")))
	port := pools[2].Addr().Port()
	stop(t, pools[2])
	c := start(t, agent("c", at("::1", "127.0.0.1"), func(c *Config) { c.Bind = netip.AddrPortFrom(c.Bind.Addr(), port) }))
	join(t, c, pools[0])
	for _, p := range pools[:2] {
		await(t, p, "c at its other address", func(members map[string]Member) bool {
			return members["c"].Addr == netip.IPv6Loopback() && members["c"].Status == Alive
		})
	}
	if lines := j.lines("level=ERROR"); lines != nil {
		t.Error(lines)
	}
}

func portOf(p *Pool) string {
	_, port, _ := net.SplitHostPort(p.Addr().String())
	return port
}
