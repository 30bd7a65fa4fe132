package config

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"muster/catalog/pkg/decode"
)

// maxConfigBytes is the largest config file.
const maxConfigBytes = 16 << 20

// source is one config file that was read, or the flags.
type source struct {
	keys     fileKeys
	pos      decode.Positions
	problems decode.Problems
}

// broken reports whether decoding found fault with the value at a path or below it.
func (s *source) broken(at string) bool {
	for _, p := range s.problems {
		if p.Tolerated {
			continue // it has a value
		}
		rest, within := strings.CutPrefix(decode.Fold(p.Key), decode.Fold(at))
		if within && (rest == "" || rest[0] == '.' || rest[0] == '[') {
			return true
		}
	}
	return false
}

// problem makes a problem of the value at a path.
func (s *source) problem(at, message string) decode.Problem {
	if s.pos.File() == "" {
		return decode.Problem{Key: flagOf(at), Message: message}
	}
	return s.pos.Problem(at, message)
}

// reader reads config files, in order.
type reader struct {
	sources  []*source
	files    []string // names of all that was to be read
	problems decode.Problems
	foreign  *foreignKeys
	keys     fileKeys // what a file is decoded into
	opts     decode.Options
	warnings []string
	skipped  []string // see [Config.Skipped]
}

func newReader(keys fileKeys, texts map[reflect.Type]decode.TextReader) *reader {
	r := &reader{foreign: newForeignKeys(), keys: keys}
	r.opts = decode.Options{
		File: true, Former: former, Lenient: wasForeign, Known: r.foreign.judge, Given: r.given, Texts: texts, Shapes: &decode.Shapes{}, MaxBytes: maxConfigBytes,
		Warn: func(p decode.Problem) { r.warnings = append(r.warnings, p.Error()) },
	}
	return r
}

// given reports whether a file or flag sets a key, and to something of its type.
func (r *reader) given(key string) bool {
	return slices.ContainsFunc(r.sources, func(s *source) bool { return s.pos.Has(key) && !s.broken(key) })
}

func (r *reader) file(path string) {
	r.files = append(r.files, path)
	data, err := readLimited(path)
	if err != nil {
		r.fail(path, err)
		return
	}
	r.decode(path, data)
}

func (r *reader) decode(name string, data []byte) {
	s := &source{keys: r.keys}
	opts := r.opts
	opts.Positions = &s.pos
	s.problems = decode.Decode(name, data, &s.keys, opts)
	for _, p := range s.problems {
		p.Tolerated = p.Tolerated || p.Key == "primary_datacenter" // earlier releases ignored its value
		if name == "" {
			p = decode.Problem{Key: flagOf(p.Key), Message: p.Message}
		}
		r.problems = append(r.problems, p)
	}
	r.sources = append(r.sources, s)
}

// readLimited reads a file, or a pipe, a byte past the limit at most: the decoder then says it is too large.
func readLimited(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxConfigBytes+1))
}

func (r *reader) fail(path string, err error) {
	if !slices.Contains(r.files, path) {
		r.files = append(r.files, path)
	}
	message := "cannot be read: " + withoutPath(err)
	if errors.Is(err, fs.ErrPermission) {
		message += lettingRead(path)
	}
	r.problems = append(r.problems, decode.Problem{File: path, Message: message})
}

// lettingRead says how root lets this process read a file, and nobody else.
func lettingRead(path string) string {
	group, err := user.LookupGroupId(strconv.Itoa(os.Getegid()))
	if err != nil || os.Geteuid() == 0 {
		return ""
	}
	return fmt.Sprintf("; as root: chgrp %s %s && chmod g+r %s", group.Name, shellWord(path), shellWord(path))
}

// shellWord quotes a path for a shell if it needs that.
func shellWord(path string) string {
	if !strings.ContainsFunc(path, func(r rune) bool {
		return !(r == '/' || r == '.' || r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r))
	}) {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}

// withoutPath returns an error of a file without what was tried and the name, which stand beside it.
func withoutPath(err error) string {
	if cause, ok := errors.AsType[*fs.PathError](err); ok {
		return cause.Err.Error()
	}
	return err.Error()
}

// place places a problem of the merged settings: where the key was set last, or nowhere.
func (r *reader) place(key, format string, args ...any) decode.Problem {
	message := fmt.Sprintf(format, args...)
	// Lists are appended to: an index counts through the files' lists one after another.
	if list, index, rest := cutIndex(key); list != "" {
		for _, s := range r.sources {
			n := s.length(list)
			if index < n {
				return s.problem(fmt.Sprintf("%s[%d]%s", list, index, rest), message)
			}
			index -= n
		}
		key = list
	}
	for _, s := range slices.Backward(r.sources) {
		if s.pos.Has(key) {
			return s.problem(key, message)
		}
	}
	return decode.Problem{Key: key, Message: message}
}

// length returns how many elements a file's list has.
func (s *source) length(list string) int {
	n := 0
	for s.pos.Has(fmt.Sprintf("%s[%d]", list, n)) {
		n++
	}
	return n
}

// cutIndex takes "recursors[2].x" apart; list is empty when there is no index.
func cutIndex(key string) (list string, index int, rest string) {
	list, after, ok := strings.Cut(key, "[")
	if !ok {
		return "", 0, ""
	}
	number, rest, _ := strings.Cut(after, "]")
	index, err := strconv.Atoi(number)
	if err != nil {
		return "", 0, ""
	}
	return list, index, rest
}
