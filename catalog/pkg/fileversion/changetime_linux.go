package fileversion

import (
	"io/fs"
	"syscall"
	"time"
)

func changeTime(info fs.FileInfo) (changed time.Time, known bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return time.Time{}, false
	}

	return time.Unix(stat.Ctim.Unix()), true
}
