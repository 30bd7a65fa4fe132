package upstream

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/contrib/testkit/testwait"
)

// socketPair returns a socket that is connected to a listener.
func socketPair(t *testing.T, ip string) (c, peer *net.UDPConn, to netip.AddrPort) {
	peer, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(ip)})
	if err != nil {
		t.Skip(err) // no IPv6
	}
	t.Cleanup(func() { _ = peer.Close() })
	_ = peer.SetDeadline(time.Now().Add(testwait.Timeout))
	if c, err = net.DialUDP("udp", nil, peer.LocalAddr().(*net.UDPAddr)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c, peer, peer.LocalAddr().(*net.UDPAddr).AddrPort()
}

func TestReusedSocketHasRandomPorts(t *testing.T) {
	for _, ip := range []string{"127.0.0.1", "::1"} {
		t.Run(ip, func(t *testing.T) {
			c, peer, to := socketPair(t, ip)
			var pool socketPool
			steps, last := map[uint16]bool{}, uint16(0)
			for range 200 {
				pool.put(c, to)
				if pool.take(netip.AddrPort{}) != nil || pool.take(to) != c {
					t.Fatal("the socket is not kept for its upstream")
				}
				if _, err := c.Write([]byte("?")); err != nil {
					t.Fatal(err)
				}
				_, from, err := peer.ReadFromUDPAddrPort(make([]byte, 1))
				if err != nil {
					t.Fatal(err)
				}
				steps[from.Port()-last] = true
				last = from.Port()
			}
			if len(steps) < 150 {
				t.Errorf("only %d different steps between 200 ports", len(steps))
			}
		})
	}
}

func TestSocketWithPacketIsNotReused(t *testing.T) {
	c, peer, to := socketPair(t, "127.0.0.1")
	if _, err := peer.WriteTo(nil, c.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "the packet arrives", func() bool {
		return control(c, func(fd uintptr) bool {
			_, _, err := unix.Recvfrom(int(fd), nil, unix.MSG_PEEK)
			return err == nil
		})
	})
	var pool socketPool
	pool.put(c, to)
	if pool.take(to) != nil {
		t.Error("the next query would read a packet that was sent to the old port")
	}
}
