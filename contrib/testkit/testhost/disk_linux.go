package testhost

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// SmallDisk is a real file system that a test can fill up.
type SmallDisk struct {
	Dir string
	t   testing.TB
}

// NewSmallDisk mounts an empty file system of the given size. It skips the test if this user may not do that.
func NewSmallDisk(t testing.TB, bytes int) *SmallDisk {
	t.Helper()
	dir := t.TempDir()

	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d,mode=0700", bytes)); err != nil {
		t.Skipf("needs root, to mount a file system that can fill up: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return &SmallDisk{Dir: dir, t: t}
}

func (d *SmallDisk) filler() string { return filepath.Join(d.Dir, "filler") }

// FillExcept takes all free space but so many pages, as a neighbour on the same disk would.
func (d *SmallDisk) FillExcept(pages int) {
	d.t.Helper()
	f, err := os.OpenFile(d.filler(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		d.t.Fatal(err)
	}
	defer f.Close()

	for zeros := make([]byte, 64<<10); err == nil; {
		_, err = f.Write(zeros)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		d.t.Fatal(err)
	}

	info, err := f.Stat()
	if err == nil {
		err = f.Truncate(info.Size() - int64(pages*os.Getpagesize()))
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

// Free gives back the space that FillExcept has taken.
func (d *SmallDisk) Free() {
	d.t.Helper()
	if err := os.RemoveAll(d.filler()); err != nil {
		d.t.Fatal(err)
	}
}
