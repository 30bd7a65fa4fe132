package server

import (
	"net"
	"testing"
	"time"
)

// The deadline can pass between the read of a query and its reply.
func TestTheEndOfTurningAwayStopsNoReply(t *testing.T) {
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()

	failWaiting(socket, time.Now())

	if _, err := socket.WriteTo([]byte("reply"), socket.LocalAddr()); err != nil {
		t.Errorf("a reply after the deadline is lost: %v", err)
	}
}
