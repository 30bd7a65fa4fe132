package logging

import (
	"errors"
	"io"
)

func openSyslog(_, _, _ string) (io.WriteCloser, error) {
	return nil, errors.New("there is no syslog on Windows")
}
