package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
)

// unreadable reports whether a file system error means that data is lost. Other errors, such as too many open files or
// missing permission, are temporary or can be fixed by an operator.
func unreadable(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO)
}

// Damage reports data that was once durable and can no longer be read.
type Damage struct {
	File   string
	Offset int64  // 0 if unknown
	Index  uint64 // the first lost log entry; 0 if unknown
	Cause  error
}

// Error implements error.
func (d *Damage) Error() string {
	at := ""
	if d.Offset > 0 {
		at += fmt.Sprintf(", offset %d", d.Offset)
	}
	if d.Index > 0 {
		at += fmt.Sprintf(", log entry %d", d.Index)
	}
	return fmt.Sprintf("%s is damaged%s: %v", d.File, at, d.Cause)
}

// Unwrap returns the cause.
func (d *Damage) Unwrap() error { return d.Cause }
