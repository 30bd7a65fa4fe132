package transport

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
)

func TestLargeHandshakesShareTheirRoom(t *testing.T) {
	m, _ := start(t, Config{})
	layer := m.Layer(ProtoEnroll)
	const share = 16

	// send returns the server's side of a new connection, and whether that could read what the peer has sent.
	send := func(size int) (net.Conn, error) {
		peer := dial(t, m, ProtoEnroll)
		c, err := layer.Accept()
		if err != nil {
			t.Fatal(err)
		}

		go peer.Write(make([]byte, size))
		_, err = io.ReadFull(c, make([]byte, size))
		return c, err
	}

	var last net.Conn
	for n := range share {
		var err error
		if last, err = send(2 * smallHandshake); err != nil {
			t.Fatalf("large handshake %d: %v", n, err)
		}
	}

	if _, err := send(2 * smallHandshake); err == nil {
		t.Error("an address has more large handshakes than its share")
	}
	if _, err := send(smallHandshake); err != nil {
		t.Errorf("a small handshake needs room: %v", err)
	}

	_ = last.Close()
	if _, err := send(2 * smallHandshake); err != nil {
		t.Errorf("a closed connection keeps its room: %v", err)
	}
}

func TestKnownPeersHoldNoRoomForHandshakes(t *testing.T) {
	certs := newCertDir(t)
	m, _ := start(t, Config{TLS: certs.store("server", verifyAll)})
	echo(t, m.Layer(ProtoRPC), "ok")

	const share = 16
	config := &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{certs.pair("client")}}
	request := append([]byte{ProtoRPC}, make([]byte, 2*smallHandshake)...)

	for n := range share + 1 { // all connections stay open
		c := tls.Client(dial(t, m, ProtoTLS), config)
		go c.Write(request)

		if _, err := read(c, len("ok")+2*smallHandshake); err != nil {
			t.Fatalf("peer %d cannot send much after its handshake: %v", n, err)
		}
	}
}
