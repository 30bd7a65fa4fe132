package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"muster/catalog/archive"
)

// A command that runs in a container has no file in common with its caller, so snapshots can pass through its standard
// input and output instead.

// stream is the FILE that stands for those.
const stream = "-"

// saveToOutput writes a snapshot to standard output, and verifies it on the way.
func (s *commandSet) saveToOutput(snapshot io.Reader) (archive.Meta, error) {
	m, err := archive.Verify(io.TeeReader(snapshot, s.Stdout), nil)
	if err != nil {
		return m, fmt.Errorf("the output is no usable snapshot: %w", err)
	}
	return m, nil
}

// openInput opens a snapshot. It copies standard input to a file first, because the commands read a snapshot twice.
func (s *commandSet) openInput(ctx context.Context, path string) (*file, error) {
	if path != stream {
		return open(path)
	}

	f, err := os.CreateTemp("", "muster-snapshot-")
	if err != nil {
		return nil, err
	}
	// It has the cluster's secrets, so it must not outlive even a command that is killed.
	err = os.Remove(f.Name())

	var size int64
	if err == nil {
		size, err = io.Copy(f, &contextReader{ctx, s.Stdin})
	}
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("read standard input: %w", err), f.Close())
	}
	return &file{File: f, name: "standard input", size: size}, nil
}
