package probes

import (
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"muster/catalog"
)

// inNetworkNamespace calls do in a new network namespace that has only a loopback interface.
func inNetworkNamespace(t *testing.T, do func()) {
	t.Helper()
	done := make(chan string)
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so the thread ends with this goroutine
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			done <- "NO NETWORK NAMESPACES HERE: " + err.Error()
			return
		}
		if err := loopbackUp(); err != nil {
			done <- "NO LOOPBACK IN A NEW NETWORK: " + err.Error()
			return
		}
		do()
	}()
	if reason := <-done; reason != "" {
		t.Skip(reason)
	}
}

func loopbackUp() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	lo, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	lo.SetUint16(unix.IFF_UP | unix.IFF_RUNNING)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, lo)
}

// addLinkLocal adds fe80::1 to the loopback interface.
func addLinkLocal(t *testing.T) {
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_DGRAM, 0)
	if err != nil {
		t.Error(err)
		return
	}
	defer unix.Close(fd)
	address := struct { // the kernel's struct in6_ifreq (netdevice(7))
		addr   [16]byte
		length uint32
		index  int32
	}{[16]byte{0: 0xfe, 1: 0x80, 15: 1}, 64, 1}
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCSIFADDR, uintptr(unsafe.Pointer(&address))); errno != 0 {
		t.Error(errno)
		return
	}
	// The address becomes usable asynchronously. Until then, packets to it are dropped and binding fails.
	for deadline := time.Now().Add(longTimeout); ; <-time.After(time.Millisecond) {
		c, err := net.ListenPacket("udp6", "[fe80::1%lo]:0")
		if err == nil {
			_ = c.Close()
			return
		}
		if time.Now().After(deadline) {
			t.Error(err)
			return
		}
	}
}

// sysctl sets a value in the network namespace of the calling thread.
func sysctl(t *testing.T, name, value string) {
	if err := os.WriteFile("/proc/sys/net/ipv4/"+name, []byte(value), 0); err != nil {
		t.Errorf("%s: %v", name, err)
	}
}

func TestICMP(t *testing.T) {
	inNetworkNamespace(t, func() {
		addLinkLocal(t)
		for _, c := range []struct {
			name, host string
			groups     string // groups that may ping
			mute       string // 1: the kernel ignores echo requests
			timeout    time.Duration
			status     catalog.Status
			want       string
		}{
			{"not allowed", "127.0.0.1", "1 0", "0", longTimeout, catalog.Critical, "net.ipv4.ping_group_range"},
			{"alive", "127.0.0.1", "0 2147483647", "0", longTimeout, catalog.Passing, "ICMP echo 127.0.0.1: answer from 127.0.0.1 in"},
			{"alive, IPv6", "::1", "0 2147483647", "0", longTimeout, catalog.Passing, "answer from ::1 in"},
			{"on a link", "fe80::1%lo", "0 2147483647", "0", longTimeout, catalog.Passing, "answer from fe80::1%lo in"},
			{"silent", "127.0.0.1", "0 2147483647", "1", shortTimeout, catalog.Critical, "no answer within 50ms"},
			{"no way there", "192.0.2.1", "0 2147483647", "0", longTimeout, catalog.Critical, "unreachable"},
			{"no such host", "no-such-host.invalid", "0 2147483647", "0", longTimeout, catalog.Critical, "no-such-host.invalid"},
		} {
			sysctl(t, "ping_group_range", c.groups)
			sysctl(t, "icmp_echo_ignore_all", c.mute)
			res := runProbe(t, openICMP, catalog.CheckDefinition{ICMP: c.host}, c.timeout)
			if res.Status != c.status || !strings.Contains(res.Output, c.want) {
				t.Errorf("%s: got %s %q, want %s, saying %q", c.name, res.Status, res.Output, c.status, c.want)
			}
		}
	})
}
