package probes

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// process is a handle from pidfd_open(2). It refers to the same process even after its ID is reused.
type process struct {
	pid  int
	file *os.File
	raw  syscall.RawConn
}

// openProcess opens a running process, or returns errNoProcess.
func openProcess(pid int) (*process, error) {
	fd, err := unix.PidfdOpen(pid, unix.PIDFD_NONBLOCK)
	if errors.Is(err, unix.ESRCH) {
		return nil, errNoProcess
	}
	if err != nil {
		return nil, os.NewSyscallError("pidfd_open", err)
	}
	p := &process{pid: pid, file: os.NewFile(uintptr(fd), "pidfd")}
	if p.raw, err = p.file.SyscallConn(); err == nil {
		if readable(uintptr(fd)) {
			err = errNoProcess
		}
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// wait waits up to timeout for the process to exit. The runtime polls the handle, so no thread blocks.
func (p *process) wait(ctx context.Context, timeout time.Duration) (exited bool, err error) {
	if err := p.file.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return false, err
	}
	defer context.AfterFunc(ctx, func() { p.file.SetReadDeadline(time.Unix(1, 0)) })()
	err = p.raw.Read(func(fd uintptr) bool {
		exited = readable(fd)
		return exited
	})
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return false, nil
	}
	return exited, err
}

// Close releases the handle. It does not affect the process.
func (p *process) Close() { p.file.Close() }

// readable reports whether a pidfd is readable, which means that its process has exited.
func readable(fd uintptr) bool {
	poll := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	n, err := unix.Poll(poll, 0)
	return err == nil && n > 0 && poll[0].Revents&unix.POLLIN != 0
}
