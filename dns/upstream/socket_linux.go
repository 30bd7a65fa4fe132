package upstream

import (
	"net"
	"unsafe"

	"golang.org/x/sys/unix"
)

// disconnect takes a socket's port away (connect(2) with AF_UNSPEC). It reports whether the socket is as good as new:
// without a port, a packet or a pending error. It checks the port, because a sandbox that imitates Linux may keep it.
func disconnect(c *net.UDPConn) bool {
	return control(c, func(fd uintptr) bool {
		addr := unix.RawSockaddrInet6{Family: unix.AF_UNSPEC} // IPv4 has its port in the same place
		size := uint32(unix.SizeofSockaddrInet6)
		_, _, errno := unix.RawSyscall(unix.SYS_CONNECT, fd, uintptr(unsafe.Pointer(&addr)), uintptr(size))
		if errno != 0 {
			return false
		}
		_, _, errno = unix.RawSyscall(unix.SYS_GETSOCKNAME, fd, uintptr(unsafe.Pointer(&addr)), uintptr(unsafe.Pointer(&size)))
		if errno != 0 || addr.Port != 0 {
			return false
		}
		_, err := unix.Read(int(fd), make([]byte, 1))
		return err == unix.EAGAIN
	})
}

// reconnect connects a socket to its former peer, and reports whether that worked. The kernel picks the route, the source
// address and the port anew.
func reconnect(c *net.UDPConn) bool {
	peer, ok := c.RemoteAddr().(*net.UDPAddr)
	if !ok || peer.Zone != "" {
		return false
	}
	return control(c, func(fd uintptr) bool {
		if ip := peer.IP.To4(); ip != nil {
			return unix.Connect(int(fd), &unix.SockaddrInet4{Port: peer.Port, Addr: [4]byte(ip)}) == nil
		}
		return unix.Connect(int(fd), &unix.SockaddrInet6{Port: peer.Port, Addr: [16]byte(peer.IP)}) == nil
	})
}

// control returns what use says about a socket's descriptor, or false if the socket is closed.
func control(c *net.UDPConn, use func(fd uintptr) bool) (ok bool) {
	raw, err := c.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { ok = use(fd) })
	}
	return err == nil && ok
}
