//go:build !unix

package switchover

import "syscall"

func ownProcessGroup() *syscall.SysProcAttr { return nil }
