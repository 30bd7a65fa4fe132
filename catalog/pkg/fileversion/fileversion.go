// Package fileversion tells a program that polls a file whether it must read the file again.
//
// Size and date do not tell. "cp -p", "rsync -t --inplace" and image builders set the date, and 10.0.0.1 is as long as
// 10.0.0.2. So a version goes by the change time of the inode, which the kernel sets at every write, chmod and chown,
// and which no program can set. In doubt, the file is read again.
package fileversion

import (
	"io/fs"
	"os"
	"time"
)

// coarsestTick is the resolution of the coarsest file times.
const coarsestTick = 2 * time.Second

// Version identifies the content, mode and owner of a file. The zero Version matches no file.
type Version struct{ info fs.FileInfo }

// Of returns the version of a file. Call it after os.Stat, and before you read the file.
//
// Two writes within one tick of the file system's clock get the same change time. A reader that comes between them
// would never see the second. So a file has a version only once its last change is more than a tick ago.
// A change time in the future gives no version either. That covers a clock that is behind, and virtual time in tests.
func Of(info fs.FileInfo) Version { return versionAt(info, time.Now()) }

func versionAt(info fs.FileInfo, now time.Time) Version {
	changed, known := changeTime(info)
	if !known || now.Sub(changed) <= coarsestTick {
		return Version{}
	}

	return Version{info}
}

// Matches reports whether the file that info describes still has this version.
func (v Version) Matches(info fs.FileInfo) bool {
	if v.info == nil || !os.SameFile(v.info, info) {
		return false
	}

	// Some network and FUSE file systems keep no true change time.
	if v.info.Size() != info.Size() || !v.info.ModTime().Equal(info.ModTime()) {
		return false
	}

	before, _ := changeTime(v.info)
	now, _ := changeTime(info)
	return before.Equal(now)
}
