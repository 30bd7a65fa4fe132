//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// namespace is a network namespace without a name. It ends with its last process and descriptor.
type namespace struct{ file *os.File }

const ownNamespace = "/proc/thread-self/ns/net"

func newNamespace() (n namespace, err error) {
	err = onThread(func() error { return unix.Unshare(unix.CLONE_NEWNET) }, func() (err error) {
		n.file, err = os.Open(ownNamespace)
		return err
	})
	return n, err
}

// do runs f in the namespace. Sockets and processes that f creates stay there.
func (n namespace) do(f func() error) error {
	return onThread(func() error { return unix.Setns(int(n.file.Fd()), unix.CLONE_NEWNET) }, f)
}

// onThread runs f on a thread that enter has moved to another namespace.
func onThread(enter, f func() error) error {
	runtime.LockOSThread()
	home, err := os.Open(ownNamespace)
	if err != nil {
		return err
	}
	defer home.Close()
	if err = enter(); err == nil {
		err = f()
	}
	if lost := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); lost != nil {
		return errors.Join(err, lost) // the thread stays locked, so no other goroutine gets it
	}
	runtime.UnlockOSThread()
	return err
}

// script feeds lines to a program that runs in the namespace.
func (n namespace) script(program string, lines ...string) error {
	words := strings.Fields(program)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	return n.do(func() error {
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", program, err, out)
		}
		return nil
	})
}

// bridge is the switch between the hosts.
type bridge struct {
	namespace
	delay atomic.Int64 // of each slow cable, in each direction
	taps  []*os.File
}

const ipBatch, nftBatch = "ip -batch -", "nft -f -"

func newBridge() (*bridge, error) {
	ns, err := newNamespace()
	if err != nil {
		return nil, fmt.Errorf("create a network namespace: %w", err)
	}
	return &bridge{namespace: ns}, errors.Join(
		ns.script(ipBatch, "link add br0 up type bridge"),
		ns.script(nftBatch, "table bridge weather { chain faults { type filter hook forward priority 0; }; }"))
}

// plug connects a host to a port named after it. A slow cable goes through this process, because many kernels lack netem.
func (b *bridge) plug(h *host, slow bool) (err error) {
	if slow {
		err = b.slowCable(h)
	} else {
		err = b.script(ipBatch, fmt.Sprintf("link add %s type veth peer name eth0 netns /proc/%d/fd/%d", h.name, os.Getpid(), h.ns.file.Fd()))
	}
	if err != nil {
		return err
	}
	return errors.Join(
		b.script(ipBatch, "link set "+h.name+" master br0 up"),
		// Without segmentation offload, a rule that drops packets drops single ones.
		h.ns.script(ipBatch, "link set lo up", "addr add "+h.addr.String()+"/24 dev eth0", "link set eth0 gso_max_segs 1 up"))
}

func (b *bridge) slowCable(h *host) error {
	near, err := openTap(h.ns, "eth0")
	if err != nil {
		return err
	}
	far, err := openTap(b.namespace, h.name)
	if err != nil {
		return err
	}
	b.taps = append(b.taps, near, far)
	go b.carry(near, far)
	go b.carry(far, near)
	return nil
}

func openTap(in namespace, name string) (tap *os.File, err error) {
	err = in.do(func() error {
		request, err := unix.NewIfreq(name)
		if err != nil {
			return err
		}
		request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
		tap = os.NewFile(uintptr(fd), name)
		return err
	})
	return tap, err
}

// carry passes frames on in order, each after the delay, until from is closed.
func (b *bridge) carry(from, to *os.File) {
	type frame struct {
		data []byte
		due  time.Time
	}
	cable := make(chan frame, 4096)
	defer close(cable)
	go func() {
		for f := range cable {
			time.Sleep(time.Until(f.due))
			_, _ = to.Write(f.data) // fails while the link is down
		}
	}()
	for {
		data := make([]byte, 2048)
		n, err := from.Read(data)
		if err != nil {
			return
		}
		cable <- frame{data[:n], time.Now().Add(time.Duration(b.delay.Load()))}
	}
}

// drop makes the bridge silently drop the packets that match nft expressions.
func (b *bridge) drop(matches ...string) error {
	for i, m := range matches {
		matches[i] = "add rule bridge weather faults " + m + " drop"
	}
	return b.script(nftBatch, matches...)
}

func (b *bridge) heal() error { return b.script(nftBatch, "flush chain bridge weather faults") }

func (b *bridge) close() {
	for _, f := range append(b.taps, b.file) {
		_ = f.Close()
	}
}
