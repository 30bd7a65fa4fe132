package probes

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"
)

// Sizes and offsets of the messages of sock_diag(7).
const (
	diagRequestSize = unix.NLMSG_HDRLEN + 56 // struct inet_diag_req_v2
	diagCookieAt    = 44                     // in struct inet_diag_msg
	tcpListen       = 10                     // TCP_LISTEN
	// diagBatch is how many requests are sent at once. All their replies must fit into the receive buffer.
	diagBatch = 32
)

// sockDiag looks up sockets over NETLINK_SOCK_DIAG, which needs no privileges. The kernel finds the socket as it
// does for a new connection, so wildcard, dual-stack and SO_REUSEPORT sockets need no code here.
type sockDiag struct {
	fd       int // -1: not open
	requests []byte
	reply    [1024]byte
}

func newSocketTable() socketTable { return &sockDiag{fd: -1} }

func (d *sockDiag) lookup(addresses []netip.AddrPort, ids []socketID) error {
	if d.fd < 0 {
		fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
		if err != nil {
			return os.NewSyscallError("open netlink socket", err)
		}
		d.fd = fd
	}
	for from := 0; from < len(addresses); from += diagBatch {
		to := min(from+diagBatch, len(addresses))
		if err := d.exchange(addresses[from:to], ids[from:to]); err != nil {
			d.close() // discards unread replies
			return err
		}
	}
	return nil
}

// exchange sends one batch. The kernel queues one reply for each request, in order, before the write returns.
func (d *sockDiag) exchange(addresses []netip.AddrPort, ids []socketID) error {
	d.requests = d.requests[:0]
	for _, at := range addresses {
		d.requests = appendDiagRequest(d.requests, at)
	}
	if _, err := unix.Write(d.fd, d.requests); err != nil {
		return os.NewSyscallError("write to netlink", err)
	}
	for i := range ids {
		n, err := unix.Read(d.fd, d.reply[:])
		if err != nil {
			return os.NewSyscallError("read from netlink", err)
		}
		if ids[i], err = parseDiagReply(d.reply[:n]); err != nil {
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

// appendDiagRequest appends a request for the TCP socket with a local address and no peer.
func appendDiagRequest(b []byte, at netip.AddrPort) []byte {
	var m [diagRequestSize]byte
	binary.NativeEndian.PutUint32(m[0:], diagRequestSize)
	binary.NativeEndian.PutUint16(m[4:], unix.SOCK_DIAG_BY_FAMILY)
	binary.NativeEndian.PutUint16(m[6:], unix.NLM_F_REQUEST)
	req, ip := m[unix.NLMSG_HDRLEN:], at.Addr().As16()
	req[0], req[1] = unix.AF_INET6, unix.IPPROTO_TCP
	source := ip[:]
	if at.Addr().Is4() {
		req[0], source = unix.AF_INET, ip[12:]
	}
	binary.NativeEndian.PutUint32(req[4:], 1<<tcpListen) // idiag_states
	binary.BigEndian.PutUint16(req[8:], at.Port())       // idiag_sport
	copy(req[12:], source)                               // idiag_src
	binary.NativeEndian.PutUint64(req[48:], ^uint64(0))  // idiag_cookie: any
	return append(b, m[:]...)
}

// parseDiagReply returns the cookie of the socket in a reply. The kernel never reuses a cookie.
func parseDiagReply(m []byte) (socketID, error) {
	if len(m) >= unix.NLMSG_HDRLEN+4 {
		body := m[unix.NLMSG_HDRLEN:]
		switch kind := binary.NativeEndian.Uint16(m[4:]); {
		case kind == unix.SOCK_DIAG_BY_FAMILY && len(body) >= diagCookieAt+8:
			return socketID(binary.NativeEndian.Uint64(body[diagCookieAt:])), nil
		case kind == unix.NLMSG_ERROR:
			errno := unix.Errno(-int32(binary.NativeEndian.Uint32(body)))
			if errno == unix.ENOENT {
				return 0, nil
			}
			return 0, os.NewSyscallError("sock_diag", errno)
		}
	}
	return 0, errors.New("sock_diag: unexpected reply")
}
