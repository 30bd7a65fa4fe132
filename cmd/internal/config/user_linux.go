package config

import (
	"io/fs"
	"syscall"
)

// owner is the user and the group of a file.
type owner struct{ uid, gid uint32 }

func ownerOf(info fs.FileInfo) owner {
	st := info.Sys().(*syscall.Stat_t)
	return owner{st.Uid, st.Gid}
}
