package config

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"
)

// pipeTimeout is how long a reload waits for the writer of a pipe to finish.
const pipeTimeout = 10 * time.Second

var errNoWriter = errors.New("is a pipe that nobody writes to")

// readPipeAgain reads a pipe for a reload, up to one byte past the limit.
//
// The start waits for a writer as long as that takes. A reload must not, because that writer has usually exited since.
// The reload would never end, and neither could the agent stop.
func readPipeAgain(path string, timeout time.Duration) ([]byte, error) {
	pipe, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer pipe.Close()

	// Where pipes have no deadlines, a read fails instead of waiting.
	_ = pipe.SetReadDeadline(time.Now().Add(timeout))

	text, err := io.ReadAll(io.LimitReader(pipe, maxConfigBytes+1))
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, fmt.Errorf("is a pipe whose writer has not closed it within %v", timeout)
	case err != nil:
		return nil, err
	case len(text) == 0:
		return nil, errNoWriter
	}
	return text, nil
}
