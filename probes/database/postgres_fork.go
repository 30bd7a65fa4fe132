package database

import (
	"bufio"
	"errors"
	"io"
)

// A PostgreSQL that has run out of processes or memory still serves its open connections, like one that is full. It
// answers a new connection with "could not fork", in the protocol that it had before 2003: an E, and then the text
// without a length. pgconn takes the first letters for a huge length, or the E for a refusal of TLS.

var errCannotFork = &Error{TurnedAway, errors.New("the server cannot fork a process for a new connection; its log has the cause")}

// forkErrorReader fails with errCannotFork if a connection begins with that reply.
type forkErrorReader struct {
	r       *bufio.Reader
	started bool
}

func newForkErrorReader(r io.Reader) *forkErrorReader { return &forkErrorReader{r: bufio.NewReader(r)} }

func (f *forkErrorReader) Read(p []byte) (int, error) {
	if f.started {
		return f.r.Read(p)
	}
	f.started = true

	// The server accepts TLS with a single byte, so only an error is sure to have a second one.
	start, err := f.r.Peek(1)
	if err == nil && start[0] == 'E' {
		start, err = f.r.Peek(2)
	}
	if err != nil {
		return 0, err
	}

	// The text may be in any language. In today's protocol, the E is followed by a length, whose first byte is zero.
	if start[0] == 'E' && start[1] != 0 {
		return 0, errCannotFork
	}
	return f.r.Read(p)
}
