package raftnet

import (
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// pipePort is a Port made of pipes whose far ends the test holds.
type pipePort struct {
	in      chan net.Conn
	greeted chan string   // the ID in the hello of each dialed connection
	dialed  chan net.Conn // its far end, after the reply to the hello
	closed  chan struct{}
}

func newPipePort() *pipePort {
	return &pipePort{make(chan net.Conn), make(chan string, 8), make(chan net.Conn, 8), make(chan struct{})}
}

func (p *pipePort) Accept() (net.Conn, error) {
	select {
	case c := <-p.in:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}
func (p *pipePort) Addr() net.Addr { return advertisedAddr("pipes") }
func (p *pipePort) Close() error   { close(p.closed); return nil }
func (p *pipePort) Dial(string, time.Duration) (net.Conn, error) {
	near, far := net.Pipe()
	go func() {
		g, _ := readHello(far)
		p.greeted <- g.to
		io.WriteString(far, "\xa2\x00\x02{}")
		p.dialed <- far
	}()
	return near, nil
}

func TestStreamLetsOnlyRaftIn(t *testing.T) {
	for _, tc := range []struct {
		name, send, passes, refused string
	}{
		{"for this member", helloFor("me") + "\x00rest", "\x00rest", ""},
		{"for another", helloFor("you") + "\x00rest", "", `it is meant for server "you", this is me`},
		{"for nobody", helloFor("") + "\x00rest", "", `it is meant for server "", this is me`},
		{"raft without a hello", "\x00rest", "", "it does not speak raft"},
		{"http", "GET / HTTP/1.1\r\n\r\n", "", "it does not speak raft"},
		{"half a hello", "\xa2\x02m", "", ""},
		{"silence", "", "", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				transport, refused := newPipePort(), ""
				s := NewStream(StreamConfig{
					Port: transport, ID: "me", Address: "a:1", Handshaker: anyPeer{},
					OnRefused: func(_ net.Addr, reason string) { refused += reason },
				})
				near, far := net.Pipe()
				go func() { transport.in <- near }()
				c, err := s.Accept()
				if err != nil {
					t.Fatal(err)
				}
				go io.Copy(io.Discard, far) // the reply to the hello
				if tc.send != "" {
					go far.Write([]byte(tc.send))
				}
				b := make([]byte, 64)
				n, err := c.Read(b)
				if string(b[:n]) != tc.passes || tc.passes == "" && err != io.EOF || refused != tc.refused {
					t.Errorf("read %q, %v; refused: %q", b[:n], err, refused)
				}
				if tc.passes != "" { // after the hello there is no deadline and no filtering
					go func() { <-time.After(time.Hour); far.Write([]byte("later")) }()
					if n, err := c.Read(b); err != nil || string(b[:n]) != "later" {
						t.Errorf("read %q, %v", b[:n], err)
					}
				}
				c.Close()
				far.Close()
				s.Close()
			})
		})
	}
}

func TestStreamDisconnectAndReconnect(t *testing.T) {
	transport := newPipePort()
	s := NewStream(StreamConfig{Port: transport, Address: "a:1", Locate: func(string) string { return "" }, Handshaker: anyPeer{}})
	dead := func(c net.Conn) bool { _, err := c.Read(make([]byte, 1)); return err == io.EOF }
	if _, err := s.Dial("b@b:1", time.Minute); err != nil {
		t.Fatal(err)
	}
	first := <-transport.dialed
	s.Disconnect()
	if !dead(first) {
		t.Error("a connection outlives Disconnect")
	}
	if _, err := s.Dial("b@b:1", time.Minute); !errors.Is(err, ErrDisconnected) {
		t.Errorf("Dial: %v", err)
	}
	near, far := net.Pipe()
	accepted := make(chan net.Conn)
	go func() { c, _ := s.Accept(); accepted <- c }()
	transport.in <- near
	if !dead(far) {
		t.Error("a connection was accepted while disconnected")
	}
	s.Reconnect()
	near, far = net.Pipe()
	transport.in <- near
	in := <-accepted
	if c, err := s.Dial("b@b:1", time.Minute); err != nil || in == nil {
		t.Errorf("after Reconnect, Dial: %v, Accept: %v", err, in)
	} else {
		c.Close()
		c.Close()
	}
	out := <-transport.dialed
	if !dead(out) || len(s.conns) != 1 {
		t.Errorf("%d connections are known", len(s.conns))
	}
	if err := errors.Join(s.Close(), s.Close()); err != nil {
		t.Fatal(err)
	}
	if !dead(far) {
		t.Error("a connection outlives Close")
	}
	if _, err := s.Dial(raft.ServerAddress("b@b:1"), 0); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Dial after Close: %v", err)
	}
	if _, err := s.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept after Close: %v", err)
	}
}

// Raft's targets include the server ID, and Locate overrides their address.
func TestStreamFindsMembers(t *testing.T) {
	for _, tc := range []struct{ name, target, located, dialed, id string }{
		{"at raft's address", "b@b:1", "", "b:1", "b"},
		{"where it moved to", "b@b:1", "c:1", "c:1", "b"},
		{"an id of any kind", "x@y@[::1]:1", "", "[::1]:1", "x@y"},
		{"listed nowhere, and found", string(joinTarget("b", raft.ServerAddress(PlaceholderAddress("b")))), "c:1", "c:1", "b"},
		{"listed nowhere", string(joinTarget("b", raft.ServerAddress(PlaceholderAddress("b")))), "", "", ""},
		{"no id", "b:1", "", "", ""},
	} {
		transport, dialed := newPipePort(), ""
		s := NewStream(StreamConfig{Port: dialRecorder{transport, &dialed}, Locate: func(string) string { return tc.located }, Handshaker: anyPeer{}})
		c, err := s.Dial(raft.ServerAddress(tc.target), time.Minute)
		if (err == nil) != (tc.dialed != "") || dialed != tc.dialed {
			t.Errorf("%s: dialed %q, %v", tc.name, dialed, err)
		}
		if err != nil {
			continue
		}

		c.Close()
		if got := <-transport.greeted; got != tc.id {
			t.Errorf("%s: the hello is for %q, want %q", tc.name, got, tc.id)
		}
	}
}

// dialRecorder records the dialed address.
type dialRecorder struct {
	*pipePort
	to *string
}

func (d dialRecorder) Dial(addr string, timeout time.Duration) (net.Conn, error) {
	*d.to = addr
	return d.pipePort.Dial(addr, timeout)
}

// anyPeer accepts every handshake.
type anyPeer struct{}

func (anyPeer) Local() Handshake                    { return Handshake{} }
func (anyPeer) Verify(Handshake) (Handshake, error) { return Handshake{}, nil }
