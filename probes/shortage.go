package probes

import (
	"errors"
	"io/fs"
	"syscall"

	"muster/catalog/pkg/sockets"
)

// isShortage reports whether a probe has failed because the agent lacks descriptors, memory or process IDs.
func isShortage(err error) bool {
	// EAGAIN is a shortage only at the start of a program. From a Unix socket it means that the other side is stuck.
	if start, ok := errors.AsType[*fs.PathError](err); ok && start.Op == "fork/exec" && start.Err == syscall.EAGAIN {
		return true
	}

	return sockets.IsShortage(err)
}
