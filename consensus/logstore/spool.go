package logstore

import (
	"bytes"
	"errors"
	"io"
	"os"
)

// Spool buffers a snapshot until raft has read it. It uses an unlinked file, so that a crash leaves nothing behind, or
// memory if there is no directory.
type Spool struct {
	file   *os.File // nil if the data is in memory
	memory bytes.Buffer
	size   int64
	err    error // the first write error
}

// NewSpool returns an empty spool in dir, or in memory if dir is empty.
func NewSpool(dir string) (*Spool, error) {
	if dir == "" {
		return &Spool{}, nil
	}
	file, err := os.CreateTemp(dir, "restore-*") // mode 0600
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &Spool{file: file}, nil
}

// Write implements io.Writer.
func (s *Spool) Write(b []byte) (n int, err error) {
	if s.file != nil {
		n, err = s.file.Write(b)
	} else {
		n, err = s.memory.Write(b)
	}
	s.size += int64(n)
	if s.err == nil {
		s.err = err
	}
	return n, err
}

// Size returns the number of bytes written.
func (s *Spool) Size() int64 { return s.size }

// Err returns the first write error.
func (s *Spool) Err() error { return s.err }

// Reader returns a reader of everything written so far.
func (s *Spool) Reader() io.Reader {
	if s.file != nil {
		return io.NewSectionReader(s.file, 0, s.size)
	}
	return bytes.NewReader(s.memory.Bytes())
}

// Close frees the space. It ignores errors, because the data is no longer needed.
func (s *Spool) Close() {
	if s.file != nil {
		_ = s.file.Close()
	}
}
