//go:build unix

package child

import (
	"os/exec"
	"syscall"
)

// ownGroup makes the program the leader of a new process group.
func ownGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// kill signals the group. An error means that it is empty. The group ID is not reused while the group has members, and
// right after Wait there has been no time to reuse it.
func kill(cmd *exec.Cmd, sig syscall.Signal) error { return syscall.Kill(-cmd.Process.Pid, sig) }
