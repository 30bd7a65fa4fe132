package transport

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// setUserTimeout sets TCP_USER_TIMEOUT, if c is a socket.
func setUserTimeout(c net.Conn, limit time.Duration) error {
	t, is := c.(syscall.Conn)
	if !is {
		return nil
	}
	raw, err := t.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		failed = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
	})
	if err != nil {
		return err
	}
	return failed
}

// peerHasClosed reports whether c is a socket whose peer is known to send no more. Unread data does not hide that.
func peerHasClosed(c net.Conn) bool {
	t, is := c.(syscall.Conn)
	if !is {
		return false
	}
	raw, err := t.SyscallConn()
	if err != nil {
		return false
	}
	closed := false
	err = raw.Control(func(fd uintptr) {
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
		closed = err == nil && ready > 0
	})
	return err == nil && closed
}
