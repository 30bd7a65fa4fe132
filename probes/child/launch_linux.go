package child

import (
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"muster/probes/child/internal/launcher"
)

// launch is a program that is started through a launcher, so that this process never touches the program's files.
type launch struct {
	*exec.Cmd
	program string
	// These are the ends of the pipe for the launcher's report. They are nil if the program is started directly.
	report, reporter *os.File
	inherited        []*os.File // copies of the descriptors that come before the report
}

func newLaunch(args, env []string) (*launch, error) {
	self, err := executable()
	if err != nil || unix.Access(self, unix.X_OK) != nil { // as in a chroot without /proc
		return &launch{Cmd: directCommand(args, env)}, nil
	}

	l := &launch{program: args[0]}
	l.report, l.reporter, err = os.Pipe()
	if err != nil {
		return nil, err
	}

	if err := l.copyInherited(); err != nil {
		l.close()
		return nil, err
	}

	reportFD := strconv.Itoa(firstExtraFD + len(l.inherited))
	l.Cmd = &exec.Cmd{
		Path:       self,
		Args:       append([]string{launcher.Name}, args...),
		Env:        append(env, launcher.PathVariable+"="+os.Getenv("PATH"), launcher.ReportVariable+"="+reportFD),
		ExtraFiles: append(l.inherited, l.reporter),
	}
	return l, nil
}

// firstExtraFD is the descriptor that a program gets for the first of exec.Cmd's ExtraFiles.
const firstExtraFD = 3

// copyInherited keeps the report from taking the place of a descriptor that the program should inherit, as the handler
// does in `muster watch ... 'cat >&3' 3>FILE`. It stops at the first number that is free for the report. Descriptors
// above that one are inherited anyway.
func (l *launch) copyInherited() error {
	for fd := uintptr(firstExtraFD); ; fd++ {
		flags, err := unix.FcntlInt(fd, unix.F_GETFD, 0)
		if err != nil || flags&unix.FD_CLOEXEC != 0 {
			return nil
		}

		copied, err := unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			return os.NewSyscallError("fcntl", err)
		}
		l.inherited = append(l.inherited, os.NewFile(uintptr(copied), "inherited"))
	}
}

// awaitProgram must be called once after Start. It returns when the program runs or the launcher has ended, with the
// error that exec.Cmd would have given for that program.
func (l *launch) awaitProgram() error {
	if l.report == nil {
		return nil
	}

	_ = l.reporter.Close() // the launcher has its own copy
	report, err := io.ReadAll(l.report)
	if len(report) == 0 {
		return err
	}

	errno, file := syscall.Errno(report[0]), string(report[1:])
	if file == "" {
		return &exec.Error{Name: l.program, Err: exec.ErrNotFound}
	}
	return &fs.PathError{Op: "fork/exec", Path: file, Err: errno}
}

// close also ends awaitProgram.
func (l *launch) close() {
	if l.report != nil {
		_ = l.report.Close()
		_ = l.reporter.Close()
	}
	for _, f := range l.inherited {
		_ = f.Close()
	}
}
