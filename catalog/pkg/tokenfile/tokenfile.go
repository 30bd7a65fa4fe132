// Package tokenfile reads a token from a file that a person may have saved with any editor.
package tokenfile

import (
	"fmt"
	"os"
	"strings"

	"muster/catalog/pkg/decode"
)

// Read returns the token in a file, as [Parse] does.
func Read(path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	return Parse(path, data)
}

// Parse returns the content of a file without a byte order mark and without the white space around it. Its error has
// the file's name, but nothing of the content.
func Parse(name string, data []byte) (string, error) {
	text, err := decode.AsUTF8(data)
	if err != nil {
		return "", fmt.Errorf("%s %w", name, err)
	}
	return strings.TrimSpace(string(text)), nil
}
