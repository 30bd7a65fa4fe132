package probes

import (
	"errors"
	"io/fs"
	"net"
	"strings"
	"syscall"
)

// isShortage reports whether a probe has failed because the agent lacks descriptors, memory or process IDs.
func isShortage(err error) bool {
	// EAGAIN is a shortage only at the start of a program. From a Unix socket it means that the other side is stuck.
	if start, ok := errors.AsType[*fs.PathError](err); ok && start.Op == "fork/exec" && start.Err == syscall.EAGAIN {
		return true
	}

	lookup, isLookup := errors.AsType[*net.DNSError](err)
	for _, shortage := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM} {
		if errors.Is(err, shortage) {
			return true
		}

		// The resolver keeps only the text of its errors.
		if isLookup && strings.HasSuffix(lookup.Err, shortage.Error()) {
			return true
		}
	}
	return false
}
