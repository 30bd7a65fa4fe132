package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
)

// pidFile is the path of the agent's pid file. An empty path means no file.
type pidFile string

// write stores the ID of this process. It replaces a file left by a killed process.
func (f pidFile) write() error {
	if f == "" {
		return nil
	}
	if err := os.WriteFile(string(f), []byte(strconv.Itoa(os.Getpid())+"\n"), 0o644); err != nil {
		return fmt.Errorf("write pid file: %w", err)
	}
	return nil
}

// remove deletes the file, unless another process has written its own ID there.
func (f pidFile) remove() error {
	if f == "" {
		return nil
	}
	text, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && strings.TrimSpace(string(text)) == strconv.Itoa(os.Getpid()) {
		err = os.Remove(string(f))
	}
	if err != nil {
		return fmt.Errorf("remove pid file: %w", err)
	}
	return nil
}
