package probes

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/sockets"
	"muster/contrib/testkit/testhost"
)

// serveUDP starts a UDP server and returns its address. answer returns the reply to a datagram, or nil for none.
func serveUDP(t *testing.T, answer func(packet []byte) []byte) string {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serveUDPOn(t, conn, answer)
}

// serveUDPOn is serveUDP for a socket that is bound already.
func serveUDPOn(t *testing.T, conn net.PacketConn, answer func(packet []byte) []byte) string {
	var wg sync.WaitGroup
	wg.Go(func() {
		buf := make([]byte, 64<<10)
		for {
			n, from, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}
			if reply := answer(buf[:n]); reply != nil {
				conn.WriteTo(reply, from)
			}
		}
	})
	t.Cleanup(func() {
		conn.Close()
		wg.Wait()
	})
	return conn.LocalAddr().String()
}

func silent([]byte) []byte { return nil }

// closedUDPAddr returns an address at which nothing listens, and which the kernel gives to no other socket.
func closedUDPAddr(t *testing.T) string { return fmt.Sprint("127.0.0.1:", testhost.FreshPort(t)) }

func TestUDP(t *testing.T) {
	closed := closedUDPAddr(t)
	echo := serveUDP(t, func(p []byte) []byte { return append([]byte("got:"), p...) })

	huge := 60000
	if runtime.GOOS != "linux" {
		huge = 9000 // macOS and FreeBSD send at most 9,216 bytes
	}

	for _, c := range []struct {
		name    string
		def     catalog.CheckDefinition
		timeout time.Duration
		status  catalog.Status
		want    string
	}{
		{"refused", catalog.CheckDefinition{UDP: closed}, longTimeout, catalog.Critical, "refused, nothing listens"},
		{"refused, though an answer is expected", catalog.CheckDefinition{UDP: closed, Send: "a", Expect: "a"}, longTimeout, catalog.Critical, "refused"},
		{"silence where an answer is expected", catalog.CheckDefinition{UDP: serveUDP(t, silent), Expect: "a"}, shortTimeout, catalog.Critical, "no answer within 50ms"},
		{"an empty datagram is sent", catalog.CheckDefinition{UDP: echo}, longTimeout, catalog.Passing, "Success Output: got:"},
		{"answer", catalog.CheckDefinition{UDP: echo, Send: "x", Expect: "^got:x$"}, longTimeout, catalog.Passing, "Output: got:x"},
		{"another answer", catalog.CheckDefinition{UDP: echo, Send: "x", Expect: "^x"}, longTimeout, catalog.Critical, `does not match "^x". Output: got:x`},
		{"huge answer", catalog.CheckDefinition{UDP: serveUDP(t, func([]byte) []byte { return make([]byte, huge) }), Expect: "x"}, longTimeout, catalog.Critical, "does not match"},
		{"no such host", catalog.CheckDefinition{UDP: "no-such-host.invalid:1"}, longTimeout, catalog.Critical, "no-such-host.invalid"},
	} {
		t.Run(c.name, func(t *testing.T) {
			res := runProbe(t, openUDP, c.def, c.timeout)
			if res.Status != c.status || !strings.Contains(res.Output, c.want) {
				t.Errorf("got %s %q, want %s, saying %q", res.Status, res.Output, c.status, c.want)
			}
		})
	}
	t.Run("silence", func(t *testing.T) {
		res := timeOutAfter(t, "not refused", openUDP, catalog.CheckDefinition{UDP: serveUDP(t, silent)})
		if res.Status != catalog.Passing || !strings.Contains(res.Output, "not refused") {
			t.Errorf("got %s %q", res.Status, res.Output)
		}
	})
}

// fromTargetPort sends from the address that it dials. The kernel does that by chance if the port is free and ephemeral.
type fromTargetPort struct{ sockets.System }

func (fromTargetPort) Dial(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
	d.LocalAddr = net.UDPAddrFromAddrPort(netip.MustParseAddrPort(address))
	return d.DialContext(ctx, network, address)
}

func TestUDPProbeDoesNotTakeItsOwnDatagramForAReply(t *testing.T) {
	open := func(def *catalog.CheckDefinition, _ *egress) (probe, func()) {
		return openUDP(def, &egress{network: fromTargetPort{}})
	}

	res := runProbe(t, open, catalog.CheckDefinition{UDP: closedUDPAddr(t)}, longTimeout)
	if res.Status != catalog.Critical || !res.Refused {
		t.Errorf("got %s %q, want a refusal", res.Status, res.Output)
	}
}

// TestUDPReplyFromOtherAddress checks that a reply from another socket is ignored.
func TestUDPReplyFromOtherAddress(t *testing.T) {
	other, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	target, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	defer func() { target.Close(); <-done }()
	go func() {
		defer close(done)
		for buf := make([]byte, 512); ; {
			_, from, err := target.ReadFrom(buf)
			if err != nil {
				return
			}
			if _, err := other.WriteTo([]byte("pong"), from); err != nil {
				return
			}
		}
	}()
	res := runProbe(t, openUDP, catalog.CheckDefinition{UDP: target.LocalAddr().String(), Send: "ping", Expect: "pong"}, shortTimeout)
	if res.Status != catalog.Critical || !strings.Contains(res.Output, "no answer within 50ms") {
		t.Errorf("got %s %q", res.Status, res.Output)
	}
}
