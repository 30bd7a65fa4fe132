package sockets

import (
	"errors"
	"net"
	"strings"
	"syscall"
)

// IsShortage reports whether an error means that this process lacks descriptors or memory. It says nothing about the peer.
func IsShortage(err error) bool {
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
