//go:build unix && !linux

package child

import (
	"os"
	"syscall"
)

const canListProcesses = false

// processes is not supported on this system.
func processes() []process { return nil }

func becomeSubreaper() error { return nil }

func supervisedAttr() *syscall.SysProcAttr { return ownGroup() }

func executable() (string, error) { return os.Executable() }
