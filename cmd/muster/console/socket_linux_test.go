package console

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"testing"
)

// Both ways to a socket must give the same owner, and neither may take the listener for a connection.
func TestSockDiagAgreesWithTheTables(t *testing.T) {
	for _, c := range []struct{ listen, dial string }{
		{"127.0.0.1:0", "127.0.0.1"},
		{":0", "127.0.0.1"}, // a socket of IPv6 accepts IPv4, if the host has both
		{":0", "::1"},
	} {
		ln, err := net.Listen("tcp", c.listen)
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()

		agent := netip.AddrPortFrom(netip.MustParseAddr(c.dial), ln.Addr().(*net.TCPAddr).AddrPort().Port())
		conn, err := net.Dial("tcp", agent.String())
		if err != nil && agent.Addr().Is6() {
			t.Logf("this host has no IPv6: %v", err)
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		accepted, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer accepted.Close()

		command := conn.LocalAddr().(*net.TCPAddr).AddrPort()
		got, found, err := findSocket(agent, command)
		if err != nil || !found || got.uid != os.Geteuid() || holderOf(got.inode) != fmt.Sprint("/proc/", os.Getpid()) {
			t.Errorf("%v: the socket is %+v, found %t, error %v; want one of this process", c, got, found, err)
		}

		// A table can miss a socket while others come and go.
		if listed, found, _ := readSocketTables(agent, command); found && listed != got {
			t.Errorf("%v: the tables have %+v, and findSocket %+v", c, listed, got)
		}

		stranger := netip.AddrPortFrom(command.Addr(), 1)
		if got, found, _ := findSocket(agent, stranger); found {
			t.Errorf("%v: a connection that does not exist has the socket %+v", c, got)
		}
	}
}
