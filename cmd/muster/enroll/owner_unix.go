//go:build unix

package enroll

import (
	"io/fs"
	"os"
	"syscall"
)

// agentOwner returns the owner of the data directory, if root acts for that user.
func agentOwner(dataDir fs.FileInfo) owner {
	if s, known := dataDir.Sys().(*syscall.Stat_t); known && os.Geteuid() == 0 && s.Uid != 0 {
		return owner{int(s.Uid), int(s.Gid)}
	}
	return caller
}
