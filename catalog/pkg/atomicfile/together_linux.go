package atomicfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// syncTogether makes files of one directory durable with a single sync of their file system. It returns false, and does
// nothing, unless that is known to be as safe as a sync of each file. On FUSE, for example, it would flush no disk.
func syncTogether(files []*os.File) (bool, error) {
	var system unix.Statfs_t
	if err := unix.Fstatfs(int(files[0].Fd()), &system); err != nil {
		return false, &os.PathError{Op: "statfs", Path: files[0].Name(), Err: err}
	}
	switch uint32(system.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC:
	default:
		return false, nil
	}

	if err := unix.Syncfs(int(files[0].Fd())); err != nil {
		return false, &os.PathError{Op: "syncfs", Path: files[0].Name(), Err: err}
	}

	// Before Linux 5.8, syncfs reports no failed write. Each file still remembers its own.
	for _, f := range files {
		if err := unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE); err != nil {
			return false, &os.PathError{Op: "sync", Path: f.Name(), Err: err}
		}
	}
	return true, nil
}
