//go:build unix

package doctor

import (
	"io/fs"
	"syscall"
)

// ownerOf returns the user ID of a file's owner, if the system reports it.
func ownerOf(info fs.FileInfo) (uid uint32, known bool) {
	s, known := info.Sys().(*syscall.Stat_t)
	if !known {
		return 0, false
	}
	return s.Uid, true
}
