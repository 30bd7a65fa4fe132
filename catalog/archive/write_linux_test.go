package archive

import (
	"bytes"
	"errors"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"muster/contrib/testkit/testhost"
)

func TestSaveBlamesTheFullDiskAndNotTheSnapshot(t *testing.T) {
	disk := testhost.NewSmallDisk(t, 1<<20)
	disk.FillExcept(0)
	path := filepath.Join(disk.Dir, "a.snap")

	_, _, err := Save(path, bytes.NewReader(archived(t, sample(t))))

	if !errors.Is(err, syscall.ENOSPC) || !strings.HasPrefix(err.Error(), "cannot save "+path) {
		t.Errorf("got %v", err)
	}
}
