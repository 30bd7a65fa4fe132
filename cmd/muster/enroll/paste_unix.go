//go:build unix

package enroll

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

const (
	// pastePause is the silence that ends a paste. Over ssh, a paste may arrive in several pieces.
	pastePause = 200 * time.Millisecond
	// maxPasteBytes is much more than the output of init.
	maxPasteBytes = 64 << 10
)

// restOfPaste reads from a terminal, without showing anything, until no more text arrives.
func restOfPaste(in *os.File) (rest []byte, err error) {
	fd := int(in.Fd())
	before, err := term.MakeRaw(fd) // otherwise the terminal would hold back a last line without a line feed
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, term.Restore(fd, before)) }()

	piece := make([]byte, 4096)
	for len(rest) < maxPasteBytes {
		arrived, err := awaitInput(fd)
		if err != nil || !arrived {
			return rest, err
		}

		n, err := in.Read(piece)
		if err != nil {
			return rest, nil // the terminal was closed, so the paste is over
		}
		rest = append(rest, piece[:n]...)
	}
	return rest, nil
}

// awaitInput reports whether something can be read within pastePause. It uses select, because poll does not work with
// terminals on macOS.
func awaitInput(fd int) (bool, error) {
	for {
		var readable unix.FdSet
		readable.Set(fd)
		limit := unix.NsecToTimeval(pastePause.Nanoseconds())

		n, err := unix.Select(fd+1, &readable, nil, nil, &limit)
		if err != unix.EINTR {
			return n > 0, os.NewSyscallError("select", err)
		}
	}
}
