package child

import (
	"context"
	"errors"
	"os/exec"
	"syscall"
	"time"
)

// ownGroup creates a process group, which Windows uses only for Ctrl-C. [Run] kills the program, but not its children.

func ownGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// kill kills the program for any signal. Signal 0, the existence test, is not supported.
func kill(cmd *exec.Cmd, sig syscall.Signal) error {
	if sig == 0 {
		return errors.ErrUnsupported
	}
	return cmd.Process.Kill()
}

// processes is not supported on Windows.
func processes() []process { return nil }

// ErrExpired means that a supervised program was terminated because its deadline passed.
var ErrExpired = errors.New("the program's deadline passed")

// IsSupervisor always returns false on Windows.
func IsSupervisor([]string) bool { return false }

// Supervise is never called on Windows.
func Supervise([]string) int { return 1 }

// RunSupervised fails, because Windows cannot reliably terminate a program with all its descendants.
func RunSupervised(context.Context, Command, func() time.Time) (Exit, error) {
	return Exit{}, errors.New("Windows cannot end a command with everything it has started; run this on Linux, macOS or FreeBSD")
}
