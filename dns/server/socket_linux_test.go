package server_test

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	mdns "github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"muster/contrib/testkit/testhost"
	"muster/dns/dnstest"
	"muster/dns/server"
)

// TestSmallMTU reruns itself in a network namespace with an MTU of 1,000 bytes. Longer replies must be truncated to
// fit, with TC.
func TestSmallMTU(t *testing.T) {
	testhost.SkipUnderGVisor(t, "a way to set the MTU")

	const mtu, inside = 1000, "MUSTER_TEST_SMALL_MTU"
	if os.Getenv(inside) == "" {
		c := exec.Command(os.Args[0], "-test.run=^TestSmallMTU$", "-test.v")
		c.Env = append(os.Environ(), inside+"=1")
		c.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
			UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}, GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
		}
		out, err := c.CombinedOutput()
		if failed, _ := errors.AsType[*exec.ExitError](err); err != nil && failed == nil {
			t.Skip("this machine allows no network namespace: ", err)
		}
		if err != nil {
			t.Errorf("%v:\n%s", err, out)
		}
		return
	}
	raiseLoopback(t, mtu)
	state := dnstest.LargeCatalogOf(t, 60)
	for _, way := range []string{"batches", "singles"} {
		s := serverOf(t, state, "127.0.0.1:0")
		if way == "singles" {
			if err := server.ReadSingly(s); err != nil {
				t.Fatal(err)
			}
		}
		s.Start()
		for _, size := range []uint16{1232, 1232, 8192, 700} {
			for _, options := range [][]mdns.EDNS0{nil, {&mdns.EDNS0_NSID{Code: mdns.EDNS0NSID}}} {
				m := new(mdns.Msg).SetQuestion("s60.service.consul.", mdns.TypeA)
				m.SetEdns0(size, false)
				m.IsEdns0().Option = options
				client := mdns.Client{UDPSize: mdns.MaxMsgSize, Timeout: time.Minute}
				reply, _, err := client.Exchange(m, s.Addrs()[0].String())
				if err != nil {
					t.Fatalf("%s, size %d: %v", way, size, err)
				}
				reply.Compress = true
				limit := min(int(size), mtu-28)
				if n := reply.Len(); !reply.Truncated || n > limit || n < limit-30 || reply.IsEdns0() == nil {
					t.Errorf("%s, size %d: %d octets, TC %t", way, size, n, reply.Truncated)
				}
			}
		}
		_ = s.Close()
	}
}

// raiseLoopback brings up the loopback interface of a new network.
func raiseLoopback(t *testing.T, mtu uint32) {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	for request, value := range map[uint]uint32{unix.SIOCSIFMTU: mtu, unix.SIOCSIFFLAGS: unix.IFF_UP} {
		lo, err := unix.NewIfreq("lo")
		if err != nil {
			t.Fatal(err)
		}
		lo.SetUint32(value)
		if err := unix.IoctlIfreq(fd, request, lo); err != nil {
			t.Fatal(err)
		}
	}
}
