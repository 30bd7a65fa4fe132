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

	"muster/catalog/pkg/bom"
)

// syntaxError is a problem at a byte offset.
type syntaxError struct {
	offset  int
	message string
}

// input is a text to be parsed.
type input struct {
	name     string
	data     []byte
	maxBytes int  // 0: DefaultMaxBytes
	file     bool // may hold HCL
	hcl      bool // holds HCL; set by parse
}

// parse returns the text that offsets refer to, and its syntax tree. The tree is nil if there are only blanks and
// comments.
func (in *input) parse() ([]byte, *hujson.Value, *syntaxError) {
	data := in.data
	if limit := cmp.Or(in.maxBytes, DefaultMaxBytes); len(data) > limit {
		return nil, nil, &syntaxError{0, fmt.Sprintf("has %d bytes, the limit is %d", len(data), limit)}
	}
	data, err := AsUTF8(data)
	if err != nil {
		return nil, nil, &syntaxError{0, err.Error()}
	}
	if i := invalidUTF8(data); i >= 0 {
		return data, nil, &syntaxError{i, "is not UTF-8 text"}
	}
	if in.file && bytes.HasPrefix(data, []byte("```")) {
		return data, nil, &syntaxError{0, "begins with ```, which belongs to Markdown; remove the lines with it"}
	}
	if in.file && !bytes.Contains(data, []byte("\n")) {
		data = bytes.ReplaceAll(data, []byte("\r"), []byte("\n")) // otherwise a comment would run to the end of the file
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

// extension returns the file name's extension in lower case.
func (in *input) extension() string { return strings.ToLower(filepath.Ext(in.name)) }

// parsedAs returns a note on the syntax used, if the file name suggests another.
func (in *input) parsedAs() string {
	switch ext := in.extension(); {
	case in.hcl && ext != ".hcl":
		return " (read as HCL)"
	case !in.hcl && in.file && ext != ".json":
		return " (read as JSON)"
	}
	return ""
}

// looksLikeHCL reports whether a text starts with something other than a JSON object or list.
func looksLikeHCL(data []byte) bool {
	hash := false // saw a # comment, which JSON lacks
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

// AsUTF8 removes the byte order mark that some editors leave, and refuses UTF-16. Its error continues a sentence that
// begins with the name of the text.
func AsUTF8(data []byte) ([]byte, error) {
	data = bom.Trim(data)
	if isUTF16(data) {
		return nil, errors.New("is UTF-16 text; save it as UTF-8")
	}
	return data, nil
}

// isUTF16 reports whether a text is UTF-16, with or without a byte order mark.
func isUTF16(b []byte) bool {
	return bytes.HasPrefix(b, []byte{0xff, 0xfe}) || bytes.HasPrefix(b, []byte{0xfe, 0xff}) ||
		len(b) > 1 && (b[0] == 0) != (b[1] == 0)
}

func parseJSON(data []byte) ([]byte, *hujson.Value, *syntaxError) {
	empty, problem := scan(data)
	if empty || problem != nil {
		return data, nil, problem
	}
	// The parser needs a line feed after a final comment, and keeps a reference to the text.
	text := append(slices.Clone(data), '\n')
	root, err := hujson.Parse(text)
	if err != nil {
		return text, nil, syntax(text, err)
	}
	return text, &root, nil
}

// syntax extracts the position from a parser error, which has it only in its text.
func syntax(text []byte, err error) *syntaxError {
	message := err.Error()
	if cause := errors.Unwrap(err); cause != nil {
		message = cause.Error()
	}
	message = clip(strings.Map(printable, message), 80)
	var line, column int
	if _, scanErr := fmt.Sscanf(err.Error(), "hujson: line %d, column %d:", &line, &column); scanErr != nil {
		return &syntaxError{0, message}
	}
	offset := 0
	for ; line > 1; line-- {
		offset = endOf(text, offset, "\n")
	}
	return &syntaxError{min(offset+column-1, len(text)), message}
}

// printable replaces characters that could control a terminal.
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

// clip shortens untrusted text for a message.
func clip(s string, limit int) string {
	if len(s) > limit {
		s = strings.ToValidUTF8(s[:limit], "") + "..."
	}
	return s
}

// scan checks brackets, strings and comments before the parser runs. The parser recurses without a limit, and reports
// an unclosed bracket only at the end of the file.
func scan(b []byte) (empty bool, problem *syntaxError) {
	empty = true
	var open []int // offsets of brackets not yet closed
	for n := 0; n < len(b); n++ {
		switch c := b[n]; {
		case c == ' ', c == '\t', c == '\r', c == '\n':
			continue
		case c == '/' && bytes.HasPrefix(b[n:], []byte("//")):
			n = endOf(b, n, "\n") - 1
			continue
		case c == '/' && bytes.HasPrefix(b[n:], []byte("/*")):
			end := bytes.Index(b[n+2:], []byte("*/"))
			if end < 0 {
				return false, &syntaxError{n, "comment is not closed"}
			}
			n += 2 + end + 1
			continue
		case c == '"':
			end, problem := scanString(b, n)
			if problem != nil {
				return false, problem
			}
			n = end
		case c == '{', c == '[':
			if open = append(open, n); len(open) > MaxDepth {
				return false, &syntaxError{n, "is nested too deep"}
			}
		case c == '}', c == ']':
			if len(open) == 0 || b[open[len(open)-1]] != c-2 { // in ASCII, '[' and '{' come two before ']' and '}'
				return false, nil // the parser's message is better
			}
			open = open[:len(open)-1]
		}
		empty = false
	}
	if len(open) > 0 {
		at := open[len(open)-1]
		return false, &syntaxError{at, "'" + string(b[at]) + "' is not closed"}
	}
	return empty, nil
}

// scanString returns the offset of the quote that ends the string beginning at start.
func scanString(b []byte, start int) (int, *syntaxError) {
	for n := start + 1; n < len(b); n++ {
		switch c := b[n]; {
		case c == '"':
			return n, nil
		case c == '\n' || c == '\r':
			return 0, &syntaxError{start, "string is not closed on its line"}
		case c < ' ':
			return 0, &syntaxError{n, "control character in a string; write it as an escape"}
		case c == '\\' && n+1 < len(b) && (b[n+1] == '"' || b[n+1] == '\\'):
			n++
		}
	}
	return 0, &syntaxError{start, "string is not closed"}
}

// endOf returns the offset after the next occurrence of end at or after from, or len(b).
func endOf(b []byte, from int, end string) int {
	if i := bytes.Index(b[from:], []byte(end)); i >= 0 {
		return from + i + len(end)
	}
	return len(b)
}
