//go:build !linux

package config

import (
	"errors"
	"io/fs"
)

// owner is the user and the group of a file. They are known only on Linux.
type owner struct{ uid, gid uint32 }

func ownerOf(fs.FileInfo) owner { return owner{} }

func (account) impersonate(func()) error { return errors.ErrUnsupported }
