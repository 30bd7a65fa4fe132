package console

import (
	"fmt"
	"io"
	"os"
	"strings"
)

// ReadArgument returns the data of an argument: a file's content for @FILE, standard input for "-", or else the
// argument itself.
func (con *Console) ReadArgument(arg string) ([]byte, error) {
	if arg == "-" {
		data, err := io.ReadAll(con.Stdin)
		if err != nil {
			return nil, fmt.Errorf("read standard input: %w", err)
		}
		return data, nil
	}
	if path, isFile := strings.CutPrefix(arg, "@"); isFile {
		return os.ReadFile(path) // the error names the file
	}
	return []byte(arg), nil
}

// ReadFile returns the content of a file, or standard input for "-".
func (con *Console) ReadFile(file string) (string, error) {
	read := func() ([]byte, error) { return os.ReadFile(file) }
	if file == "-" {
		read = func() ([]byte, error) { return io.ReadAll(con.Stdin) }
	}
	text, err := read()
	return string(text), err
}
