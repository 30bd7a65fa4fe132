//go:build !linux && !darwin && !freebsd

package fileversion

import (
	"io/fs"
	"time"
)

// changeTime is not known, because os.Stat does not return it on Windows. So each poll reads the file.
func changeTime(fs.FileInfo) (changed time.Time, known bool) { return time.Time{}, false }
