package probes

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Sizes and offsets of the messages of sock_diag(7).
const (
	diagRequestSize = unix.NLMSG_HDRLEN + 56               // struct inet_diag_req_v2
	diagCookieAt    = 44                                   // in struct inet_diag_msg
	diagReplySize   = unix.NLMSG_HDRLEN + diagCookieAt + 8 // the rest is not read
	// diagBatch is how many requests are sent at once. All their replies must fit into the receive buffer.
	diagBatch = 32
)

// sockDiag looks up sockets over NETLINK_SOCK_DIAG, which needs no privileges. The kernel finds the socket as it
// does for a new connection, so wildcard, dual-stack and SO_REUSEPORT sockets need no code here.
type sockDiag struct {
	fd       int // -1: not open
	requests []byte
	replies  [diagBatch][diagReplySize]byte
	vectors  [diagBatch]unix.Iovec
	headers  [diagBatch]mmsghdr
}

// mmsghdr is the struct of recvmmsg(2).
type mmsghdr struct {
	unix.Msghdr
	length uint32
}

func newSocketTable() socketTable {
	d := &sockDiag{fd: -1}
	for i := range diagBatch {
		d.vectors[i].Base = &d.replies[i][0]
		d.vectors[i].SetLen(diagReplySize)
		d.headers[i].Iov = &d.vectors[i]
		d.headers[i].SetIovlen(1)
	}
	return d
}

func (d *sockDiag) lookup(addresses []netip.AddrPort, ids []socketID) (err error) {
	if d.fd < 0 {
		err = d.open()
	}
	for from := 0; from < len(addresses) && err == nil; from += diagBatch {
		to := min(from+diagBatch, len(addresses))
		err = d.exchange(addresses[from:to], ids[from:to])
	}
	if err != nil {
		d.close() // discards unread replies
	}
	return err
}

// open opens the socket, and asks for an empty list to learn whether the kernel supports TCP. Without that support
// a lookup finds nothing, as for a closed port, and the kernel runs modprobe each time.
func (d *sockDiag) open() error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return os.NewSyscallError("open netlink socket", err)
	}
	d.fd = fd
	if _, err := unix.Write(fd, appendDiagRequest(nil, unix.NLM_F_DUMP, netip.AddrPortFrom(netip.IPv4Unspecified(), 0))); err != nil {
		return os.NewSyscallError("write to netlink", err)
	}
	reply := make([]byte, diagReplySize)
	if _, err := unix.Read(fd, reply); err != nil {
		return os.NewSyscallError("read from netlink", err)
	}
	if errno := diagErrno(reply); errno != 0 {
		return fmt.Errorf("sock_diag for TCP, which needs the kernel module tcp_diag: %w", errno)
	}
	return nil
}

// exchange sends one batch. The kernel queues one reply for each request, in order, before the write returns.
// Neither call blocks. They are raw because ordinary calls also wake the runtime's monitor thread.
func (d *sockDiag) exchange(addresses []netip.AddrPort, ids []socketID) (err error) {
	d.requests = d.requests[:0]
	for _, at := range addresses {
		d.requests = appendDiagRequest(d.requests, 0, at)
	}
	_, _, errno := unix.RawSyscall(unix.SYS_WRITE, uintptr(d.fd), uintptr(unsafe.Pointer(&d.requests[0])), uintptr(len(d.requests)))
	if errno != 0 {
		return os.NewSyscallError("write to netlink", errno)
	}
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVMMSG, uintptr(d.fd), uintptr(unsafe.Pointer(&d.headers[0])), uintptr(len(ids)), 0, 0, 0)
	if errno != 0 {
		return os.NewSyscallError("read from netlink", errno)
	}
	if int(n) != len(ids) {
		return fmt.Errorf("sock_diag: %d replies to %d requests", n, len(ids))
	}
	for i := range ids {
		if ids[i], err = parseDiagReply(d.replies[i][:d.headers[i].length]); err != nil {
			return err
		}
	}
	return nil
}

func (d *sockDiag) close() {
	if d.fd >= 0 {
		unix.Close(d.fd)
		d.fd = -1
	}
}

// appendDiagRequest appends a request for the TCP socket with a local address and no peer. It names no
// states: a lookup ignores them, and a dump is then empty.
func appendDiagRequest(b []byte, flags uint16, at netip.AddrPort) []byte {
	var m [diagRequestSize]byte
	binary.NativeEndian.PutUint32(m[0:], diagRequestSize)
	binary.NativeEndian.PutUint16(m[4:], unix.SOCK_DIAG_BY_FAMILY)
	binary.NativeEndian.PutUint16(m[6:], unix.NLM_F_REQUEST|flags)
	req, ip := m[unix.NLMSG_HDRLEN:], at.Addr().As16()
	req[0], req[1] = unix.AF_INET6, unix.IPPROTO_TCP
	source := ip[:]
	if at.Addr().Is4() {
		req[0], source = unix.AF_INET, ip[12:]
	}
	binary.BigEndian.PutUint16(req[8:], at.Port())      // idiag_sport
	copy(req[12:], source)                              // idiag_src
	binary.NativeEndian.PutUint64(req[48:], ^uint64(0)) // idiag_cookie: any
	return append(b, m[:]...)
}

// parseDiagReply returns the cookie of the socket in a reply. The kernel never reuses a cookie.
func parseDiagReply(m []byte) (socketID, error) {
	switch {
	case len(m) == diagReplySize && binary.NativeEndian.Uint16(m[4:]) == unix.SOCK_DIAG_BY_FAMILY:
		return socketID(binary.NativeEndian.Uint64(m[unix.NLMSG_HDRLEN+diagCookieAt:])), nil
	case len(m) < unix.NLMSG_HDRLEN+4 || binary.NativeEndian.Uint16(m[4:]) != unix.NLMSG_ERROR:
		return 0, errors.New("sock_diag: unexpected reply")
	case diagErrno(m) == unix.ENOENT:
		return 0, nil
	}
	return 0, os.NewSyscallError("sock_diag", diagErrno(m))
}

// diagErrno returns the error number of an NLMSG_ERROR or NLMSG_DONE message.
func diagErrno(m []byte) unix.Errno {
	return unix.Errno(-int32(binary.NativeEndian.Uint32(m[unix.NLMSG_HDRLEN:])))
}
