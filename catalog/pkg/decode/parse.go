package decode

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tailscale/hujson"
)

// fault is a problem at a byte offset.
type fault struct {
	offset  int
	message string
}

// input is a text to be parsed.
type input struct {
	name     string
	data     []byte
	maxBytes int  // 0: DefaultMaxBytes
	file     bool // may hold HCL
	hcl      bool // does; set by parse
}

// parse returns the text that offsets count in and its syntax tree, which is nil
// for a text of nothing but blanks and comments.
func (in *input) parse() ([]byte, *hujson.Value, *fault) {
	data := in.data
	if limit := cmp.Or(in.maxBytes, DefaultMaxBytes); len(data) > limit {
		return nil, nil, &fault{0, fmt.Sprintf("has %d bytes, the limit is %d", len(data), limit)}
	}
	data = bytes.TrimPrefix(data, []byte("\ufeff")) // some editors leave a byte order mark
	if isUTF16(data) {
		return nil, nil, &fault{0, "is UTF-16 text; save it as UTF-8"}
	}
	if i := invalidUTF8(data); i >= 0 {
		return data, nil, &fault{i, "is not UTF-8 text"}
	}
	if in.file && bytes.HasPrefix(data, []byte("```")) {
		return data, nil, &fault{0, "begins with ```, which belongs to Markdown; remove the lines with it"}
	}
	if in.file && !bytes.Contains(data, []byte("\n")) {
		data = bytes.ReplaceAll(data, []byte("\r"), []byte("\n")) // or a comment would go on to the end of the file
	}
	if in.file && looksLikeHCL(data) {
		text := bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n"))
		root, problem := parseHCL(text)
		if in.hcl = problem == nil || in.extension() != ".json"; in.hcl {
			return text, root, problem
		}
	}
	return parseJSON(data)
}

// extension is the end of the text's name, in lower case.
func (in *input) extension() string { return strings.ToLower(filepath.Ext(in.name)) }

// parsedAs tells how a text was read where its name does not.
func (in *input) parsedAs() string {
	switch ext := in.extension(); {
	case in.hcl && ext != ".hcl":
		return " (read as HCL)"
	case !in.hcl && in.file && ext != ".json":
		return " (read as JSON)"
	}
	return ""
}

// looksLikeHCL reports whether a text begins with neither an object nor a list of JSON.
func looksLikeHCL(data []byte) bool {
	hash := false // a comment that JSON with comments does not have
	for len(data) > 0 {
		data = bytes.TrimLeft(data, " \t\r\n")
		switch {
		case bytes.HasPrefix(data, []byte("#")), bytes.HasPrefix(data, []byte("//")):
			hash = hash || data[0] == '#'
			data = data[endOf(data, 0, "\n"):]
		case bytes.HasPrefix(data, []byte("/*")):
			data = data[endOf(data, 2, "*/"):]
		default:
			return len(data) > 0 && data[0] != '{' && data[0] != '['
		}
	}
	return hash
}

// isUTF16 reports whether a text is in the encoding that Windows calls Unicode, with or without its mark.
func isUTF16(b []byte) bool {
	return bytes.HasPrefix(b, []byte{0xff, 0xfe}) || bytes.HasPrefix(b, []byte{0xfe, 0xff}) ||
		len(b) > 1 && (b[0] == 0) != (b[1] == 0)
}

func parseJSON(data []byte) ([]byte, *hujson.Value, *fault) {
	empty, problem := scan(data)
	if empty || problem != nil {
		return data, nil, problem
	}
	// The parser wants even the last comment line ended. Clone, because it keeps the text.
	text := append(slices.Clone(data), '\n')
	root, err := hujson.Parse(text)
	if err != nil {
		return text, nil, syntax(text, err)
	}
	return text, &root, nil
}

// syntax finds the place of a parser's error, which it tells only in its text.
func syntax(text []byte, err error) *fault {
	message := err.Error()
	if cause := errors.Unwrap(err); cause != nil {
		message = cause.Error()
	}
	message = clip(strings.Map(printable, message), 80)
	var line, column int
	if _, scanErr := fmt.Sscanf(err.Error(), "hujson: line %d, column %d:", &line, &column); scanErr != nil {
		return &fault{0, message}
	}
	offset := 0
	for ; line > 1; line-- {
		offset = endOf(text, offset, "\n")
	}
	return &fault{min(offset+column-1, len(text)), message}
}

// printable keeps a terminal safe from what the text holds.
func printable(r rune) rune {
	if !unicode.IsPrint(r) {
		return '?'
	}
	return r
}

func invalidUTF8(b []byte) int {
	for i := 0; i < len(b); {
		r, n := utf8.DecodeRune(b[i:])
		if r == utf8.RuneError && n == 1 {
			return i
		}
		i += n
	}
	return -1
}

// clip shortens a text from outside for a message.
func clip(s string, limit int) string {
	if len(s) > limit {
		s = strings.ToValidUTF8(s[:limit], "") + "..."
	}
	return s
}
