//go:build linux

package transport

import (
	"errors"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/contrib/testkit/testwait"
)

func TestLimitSilence(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	c, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := newConn(c, nil).LimitSilence(700 * time.Millisecond); err != nil {
		t.Fatal(err)
	}
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var set int
	if controlled := raw.Control(func(fd uintptr) { set, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT) }); controlled != nil || err != nil {
		t.Fatal(controlled, err)
	}
	if set != 700 {
		t.Errorf("the limit is %d ms", set)
	}
}

func TestNoHandshakeWithAPeerThatHasGivenUp(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	m := &Mux{cfg: Config{FirstByteTimeout: testwait.Timeout}}
	for proto, want := range map[byte]error{ProtoTLS: errSilent, ProtoEnroll: errSilent, ProtoRPC: nil} {
		peer, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		c, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := peer.Write([]byte{proto, 'h', 'i'}); err != nil || peerHasClosed(c) {
			t.Fatalf("a peer that waits counts as gone, or cannot write: %v", err)
		}
		peer.Close()
		testwait.Until(t, "the peer's close", func() bool { return peerHasClosed(c) })
		if _, err := m.admit(newConn(c, m)); !errors.Is(err, want) {
			t.Errorf("protocol %d: got %v, want %v", proto, err, want)
		}
	}
}
