package logstore

import (
	"errors"
	"io"
)

// lockDir always fails, because agents run only on Unix.
func lockDir(string) (io.Closer, error) {
	return nil, errors.New("muster keeps data directories on Unix only")
}
