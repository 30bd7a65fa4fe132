package probes

import (
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	"muster/catalog/pkg/bom"
)

// maxPassword is the most bytes in a password file.
const maxPassword = 4096

// ReadPassword returns the password in a file, without what editors add. Errors never reveal the file's content.
func ReadPassword(name string) (string, error) {
	text, err := readStart(name, maxPassword+1)
	if err != nil {
		return "", err
	}
	if len(text) > maxPassword {
		return "", fmt.Errorf("%s has more than %d bytes, and must hold only the password", name, maxPassword)
	}

	password := strings.TrimRight(bom.Trim(text), "\r\n")

	switch {
	case password == "":
		return "", fmt.Errorf("%s is empty", name)
	case strings.ContainsAny(password, "\x00\n"):
		return "", fmt.Errorf("%s must hold only the password, as one line of UTF-8", name)
	}
	return password, nil
}

// readStart returns the first bytes of a regular file.
func readStart(name string, limit int64) (string, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // opening a FIFO would block
	if err != nil {
		return "", err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is not a regular file", name)
	}

	text, err := io.ReadAll(io.LimitReader(f, limit))
	return string(text), err
}
