//go:build unix

package testhost

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"

	"muster/contrib/testkit/testwait"
)

// The ports of FreshPort are divided into blocks. A process owns a block while it listens on the block's first port. So
// two packages whose tests run at the same time never get the same port, even if neither has bound it yet.
const (
	firstPort = 10000
	portCount = 20000
	blockSize = 100
)

// ports is the state of FreshPort.
var ports = struct {
	sync.Mutex
	tried  int
	blocks map[int]net.Listener // by their first port; they stay open until the process ends
}{blocks: map[int]net.Listener{}}

// FreshPort returns a port that is free on 127.0.0.1 for TCP and UDP, and a different one each time. It is for a test
// that must know a port before something listens there, or after that has stopped. Other tests use port 0.
//
// The port is below the kernel's ephemeral range. Agents keep contacting the port of a dead member. If the kernel gave
// that port to another test's agent, two clusters would meet, or the member could not restart in place.
func FreshPort(t testing.TB) int {
	t.Helper()
	ports.Lock()
	defer ports.Unlock()

	for range portCount {
		ports.tried++
		port := firstPort + (os.Getpid()*blockSize+ports.tried)%portCount // a later run starts elsewhere
		if ownBlockOf(port) && tryPort(port) == nil {
			return port
		}
	}

	t.Fatal("no port is free")
	return 0
}

// ownBlockOf takes the block of a port if it is free, and reports whether this process has it.
func ownBlockOf(port int) bool {
	first := port - port%blockSize
	if ports.blocks[first] != nil {
		return true
	}

	l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", first))
	if err != nil {
		return false
	}

	ports.blocks[first] = l
	return true
}

// AwaitFreePort waits until a port that this process has closed can be bound again.
//
// That can take a moment if another test starts a program. The new process has a copy of each socket until it has loaded
// its program, and on a busy machine that takes longer than a restart of an agent.
func AwaitFreePort(t testing.TB, port int) {
	t.Helper()
	testwait.NoError(t, fmt.Sprint("port ", port), func() error { return tryPort(port) })
}

// tryPort binds a port for TCP and UDP, and frees it again. No process starts meanwhile, because it would keep the port.
func tryPort(port int) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	return errors.Join(tryBind(syscall.SOCK_STREAM, port), tryBind(syscall.SOCK_DGRAM, port))
}

// tryBind does not use the package net, which takes ForkLock itself on macOS.
func tryBind(kind, port int) error {
	fd, err := syscall.Socket(syscall.AF_INET, kind, 0)
	if err != nil {
		return err
	}
	defer syscall.Close(fd)

	if kind == syscall.SOCK_STREAM { // as net.Listen does, so that closed connections do not count
		if err := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
			return err
		}
	}

	return syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port})
}
