package console

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// socket is what the kernel tells about one end of a TCP connection.
type socket struct {
	uid   int
	inode string
}

// findSocket looks for the established socket at one address that is connected to another.
//
// The tables in /proc list every connection of the host, and a busy one has 100,000. So they are read only if sock_diag
// does not find the socket. A kernel may lack that, and a sandbox may forbid it.
func findSocket(at, to netip.AddrPort) (s socket, found bool, err error) {
	if s, found = askSockDiag(at, to); found {
		return s, true, nil
	}
	return readSocketTables(at, to)
}

// diagID is struct inet_diag_sockid of sock_diag(7). Ports and addresses are in network order.
type diagID struct {
	Port, PeerPort [2]byte
	Addr, PeerAddr [16]byte
	Interface      uint32
	Cookie         [2]uint32
}

// diagRequest is struct inet_diag_req_v2.
type diagRequest struct {
	Family, Protocol, Extensions, _ uint8
	States                          uint32
	ID                              diagID
}

// diagReply is struct inet_diag_msg.
type diagReply struct {
	Family, State, Timer, Retransmits uint8
	ID                                diagID
	Expires, Unread, Unsent           uint32
	UID, Inode                        uint32
}

// askSockDiag asks the kernel for one socket. The library's own SocketGet lets the kernel go through all of them.
func askSockDiag(at, to netip.AddrPort) (s socket, found bool) {
	question := diagRequest{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP}
	if at.Addr().Unmap().Is4() {
		question.Family = unix.AF_INET
	}
	binary.BigEndian.PutUint16(question.ID.Port[:], at.Port())
	binary.BigEndian.PutUint16(question.ID.PeerPort[:], to.Port())
	copy(question.ID.Addr[:], at.Addr().Unmap().AsSlice())
	copy(question.ID.PeerAddr[:], to.Addr().Unmap().AsSlice())
	question.ID.Cookie = [2]uint32{nl.TCPDIAG_NOCOOKIE, nl.TCPDIAG_NOCOOKIE}

	data, err := binary.Append(nil, binary.NativeEndian, question)
	if err != nil {
		return socket{}, false
	}
	request := nl.NewNetlinkRequest(unix.SOCK_DIAG_BY_FAMILY, 0)
	request.AddRawData(data)
	replies, err := request.Execute(unix.NETLINK_SOCK_DIAG, unix.SOCK_DIAG_BY_FAMILY)
	if err != nil || len(replies) != 1 {
		return socket{}, false
	}

	// Without such a connection, the kernel returns the listener of the port. That may be another program by now.
	var reply diagReply
	if _, err := binary.Decode(replies[0], binary.NativeEndian, &reply); err != nil || reply.State != unix.BPF_TCP_ESTABLISHED {
		return socket{}, false
	}
	return socket{int(reply.UID), fmt.Sprint(reply.Inode)}, true
}

// readSocketTables is findSocket for kernels without sock_diag.
func readSocketTables(at, to netip.AddrPort) (s socket, found bool, err error) {
	for _, name := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, err := os.ReadFile(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // tcp6 is missing without IPv6
			return socket{}, false, err
		}

		if uid, inode, found := establishedSocket(string(table), at, to); found {
			return socket{uid, inode}, true, nil
		}
	}
	return socket{}, false, nil
}

// establishedSocket looks for the established socket at one address that is connected to another. The table has the
// form of /proc/net/tcp; see proc_net(5).
func establishedSocket(table string, at, to netip.AddrPort) (uid int, inode string, found bool) {
	const established = "01"
	own, other := spellings(at), spellings(to)
	for line := range strings.Lines(table) {
		if f := strings.Fields(line); len(f) > 9 && slices.Contains(own, f[1]) && slices.Contains(other, f[2]) && f[3] == established {
			uid, err := strconv.Atoi(f[7])
			return uid, f[9], err == nil
		}
	}
	return 0, "", false
}

// spellings returns an address as the tables of IPv4 and IPv6 print it: in words of the host's byte order.
func spellings(at netip.AddrPort) (all []string) {
	long := at.Addr().As16()
	for _, raw := range [][]byte{at.Addr().Unmap().AsSlice(), long[:]} {
		var text []byte
		for word := range slices.Chunk(raw, 4) {
			text = fmt.Appendf(text, "%08X", binary.NativeEndian.Uint32(word))
		}
		all = append(all, fmt.Sprintf("%s:%04X", text, at.Port()))
	}
	return all
}

// holderOf returns the directory in /proc of a process that holds a socket, or "" if none is visible.
func holderOf(inode string) string {
	for _, process := range likelyAgentsFirst() {
		links, _ := filepath.Glob(process + "/fd/*") // the pattern is valid
		for _, link := range links {
			if target, err := os.Readlink(link); err == nil && target == "socket:["+inode+"]" {
				return process
			}
		}
	}
	return ""
}

// likelyAgentsFirst returns the directories of all processes. Other programs may hold a million files, so those that
// are named like this command or like muster come first. A name proves nothing, and only sets the order.
func likelyAgentsFirst() []string {
	nameOf := func(process string) string {
		name, _ := os.ReadFile(process + "/comm") // a process that has ended has no name
		return string(name)
	}
	own := nameOf("/proc/self")

	var likely, others []string
	processes, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, process := range processes {
		if name := nameOf(process); name == own || strings.HasPrefix(name, "muster") {
			likely = append(likely, process)
		} else {
			others = append(others, process)
		}
	}
	return append(likely, others...)
}
