package server

import (
	"net"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog/pkg/testwait"
)

// The deadlines here are so short that they often pass between the read of a query and its reply.
func TestEveryQueryThatIsTurnedAwayGetsItsReply(t *testing.T) {
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()

	file, err := socket.File()
	if err != nil {
		t.Skip("this system cannot pass sockets on:", err)
	}
	defer file.Close()

	failWaitingFor := func(d time.Duration) {
		c, err := net.FilePacketConn(file)
		if err != nil {
			t.Fatal(err)
		}
		failWaiting(c.(*net.UDPConn), time.Now().Add(d))
	}

	client, err := mdns.Dial("udp", socket.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	const queries = 100
	for range queries {
		if err := client.WriteMsg(new(mdns.Msg).SetQuestion("web.service.consul.", mdns.TypeA)); err != nil {
			t.Fatal(err)
		}
	}

	replies := make(chan int)
	go func() {
		n := 0
		_ = client.SetReadDeadline(time.Now().Add(testwait.Timeout))
		for ; n < queries; n++ {
			if r, err := client.ReadMsg(); err != nil || r.Rcode != mdns.RcodeServerFailure {
				break
			}
		}
		replies <- n
	}()

	for d := time.Microsecond; ; d += 5 * time.Microsecond {
		select {
		case n := <-replies:
			if n != queries {
				t.Errorf("%d of %d queries got SERVFAIL", n, queries)
			}
			return
		default:
			failWaitingFor(d)
		}
	}
}
