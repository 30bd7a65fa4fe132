//go:build !linux

package server

import (
	"errors"
	"syscall"
)

func admitOnly(syscall.RawConn, []int) error {
	return errors.New("only Linux can keep other hosts from an address for containers")
}

func admitAll(syscall.RawConn) error { return nil }
