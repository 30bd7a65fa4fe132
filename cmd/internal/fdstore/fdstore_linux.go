package fdstore

import (
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// maxFiles is how many descriptors the kernel passes in one message (SCM_MAX_FD).
const maxFiles = 253

// sendTimeout limits the wait for a service manager that does not read.
var sendTimeout = unix.Timeval{Sec: 5}

// send is sd_pid_notify_with_fds(3), which go-systemd lacks.
func send(socket, state string, files []*os.File) error {
	var fds []int
	for _, f := range files {
		raw, err := f.SyscallConn() // Fd would make the socket block
		if err == nil {
			err = raw.Control(func(fd uintptr) { fds = append(fds, int(fd)) })
		}
		if err != nil {
			return err
		}
	}
	conn, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	defer unix.Close(conn)
	if err := unix.SetsockoptTimeval(conn, unix.SOL_SOCKET, unix.SO_SNDTIMEO, &sendTimeout); err != nil {
		return os.NewSyscallError("setsockopt", err)
	}
	var messages [][]byte
	for some := range slices.Chunk(fds, maxFiles) {
		messages = append(messages, unix.UnixRights(some...))
	}
	if len(messages) == 0 {
		messages = [][]byte{nil}
	}
	for _, rights := range messages {
		err := error(unix.EINTR)
		for err == unix.EINTR {
			err = unix.Sendmsg(conn, []byte(state), rights, &unix.SockaddrUnix{Name: socket}, 0)
		}
		if err != nil {
			return fmt.Errorf("send to %s: %w", socket, err)
		}
	}
	return nil
}
