// Package testhost hides the differences between systems from tests, or skips a test that a system cannot run.
package testhost

import (
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
)

// NeedLinux skips the test on other systems. what completes the sentence "only Linux …".
func NeedLinux(t testing.TB, what string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux " + what)
	}
}

// SkipUnderGVisor skips the test in that sandbox, which only imitates Linux. lacks names what the test would miss there.
func SkipUnderGVisor(t testing.TB, lacks string) {
	t.Helper()
	const buildDate = "Sun Jan 10 15:06:54 PST 2016" // gVisor always reports this one

	version, _ := os.ReadFile("/proc/version") // a system without it is not gVisor
	if strings.Contains(string(version), buildDate) {
		t.Skip("gVisor lacks " + lacks)
	}
}

// HasAddr reports whether a socket can be bound to an IP address. 127.0.0.1 is the only address that every host has.
// macOS and FreeBSD lack the rest of 127.0.0.0/8, and many containers lack ::1.
func HasAddr(ip string) bool {
	c, err := net.ListenPacket("udp", net.JoinHostPort(ip, "0"))
	if err != nil {
		return false
	}

	_ = c.Close()
	return true
}

// NeedAddrs skips the test unless the host has all of the IP addresses.
func NeedAddrs(t testing.TB, ips ...string) {
	t.Helper()
	for _, ip := range ips {
		if !HasAddr(ip) {
			t.Skip("this host does not have the address " + ip)
		}
	}
}

// PreferAddr returns ip if the host has that address, and otherwise 127.0.0.1. It is for a test that proves more with a
// second address, but also works without one.
func PreferAddr(ip string) string {
	if HasAddr(ip) {
		return ip
	}

	return "127.0.0.1"
}

// LoopbackName returns the name of the loopback interface, such as lo or lo0.
func LoopbackName(t testing.TB) string {
	t.Helper()
	all, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}

	for _, i := range all {
		if i.Flags&net.FlagLoopback != 0 {
			return i.Name
		}
	}

	t.Fatal("this host has no loopback interface")
	return ""
}

// SocketDir returns a new directory for unix sockets, which is removed after the test.
//
// The path of a socket may have 103 bytes on macOS and FreeBSD, and 107 on Linux. The TMPDIR of macOS takes about 50 of
// them, and t.TempDir adds the test's name.
func SocketDir(t testing.TB) string {
	t.Helper()
	const longestParent = 60 // leaves more than 30 bytes for the socket's name

	parent := os.TempDir()
	if len(parent) > longestParent {
		parent = "/tmp"
	}

	dir, err := os.MkdirTemp(parent, "")
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})

	return dir
}
