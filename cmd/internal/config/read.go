package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"muster/catalog/pkg/decode"
	"muster/cmd/internal/image"
	"muster/cmd/internal/terminal"
)

// maxConfigBytes limits the size of a config file.
const maxConfigBytes = 16 << 20

// source is one decoded config file, or the flags.
type source struct {
	text     []byte
	keys     fileKeys
	pos      decode.Positions
	problems decode.Problems
}

// invalid reports whether the value at a path, or one below it, failed to decode.
func (s *source) invalid(at string) bool {
	for _, p := range s.problems {
		if p.Tolerated {
			continue // the value is usable
		}
		rest, within := strings.CutPrefix(decode.Fold(p.Key), decode.Fold(at))
		if within && (rest == "" || rest[0] == '.' || rest[0] == '[') {
			return true
		}
	}
	return false
}

// tolerateWrongTypes lets an agent start although some values in the accepted version of a file do not decode.
//
// The release that has run with that version ignored those values, such as "log_file": false, so the agent runs as it did
// then. Nobody can correct the saved text, and to refuse it would leave the host without a fallback. An unknown key stays
// fatal, because a later release may have given it a meaning.
func (s *source) tolerateWrongTypes(problems decode.Problems) {
	for i, p := range problems {
		if p.Key != "" && s.pos.Has(p.Key) {
			problems[i].Tolerated = true
		}
	}
}

// problem returns a problem positioned at the value of a path.
func (s *source) problem(at, message string) decode.Problem {
	if s.pos.File() == "" {
		return decode.Problem{Key: flagOf(at), Message: message}
	}
	return s.pos.Problem(at, message)
}

// reader decodes config files in order.
type reader struct {
	sources  []*source
	files    []string // all file names, including unreadable ones
	problems decode.Problems
	foreign  *foreignKeys
	keys     fileKeys // the target of decoding
	opts     decode.Options
	warnings []string
	byAgent  bool // see [LoadOptions.Running]
}

func newReader(keys fileKeys, texts map[reflect.Type]decode.TextReader) *reader {
	r := &reader{foreign: &foreignKeys{}, keys: keys}
	r.opts = decode.Options{
		File: true, Former: former, Known: r.foreign.lookup, Given: r.given, Texts: texts, Shapes: &fileShapes, MaxBytes: maxConfigBytes,
		Warn: func(p decode.Problem) { r.warnings = append(r.warnings, p.Error()) },
	}
	return r
}

// given reports whether a file or flag sets a key to a value of the right type.
func (r *reader) given(key string) bool {
	return slices.ContainsFunc(r.sources, func(s *source) bool { return s.pos.Has(key) && !s.invalid(key) })
}

// read decodes a reading of the files.
func (r *reader) read(files *Files) {
	r.warnings = append(r.warnings, files.warnings...)
	for _, f := range files.list {
		r.files = append(r.files, f.path)
		if f.err != nil {
			r.problems = append(r.problems, r.unreadable(f.path, f.err))
			continue
		}

		before := len(r.problems)
		r.decode(f.path, f.text)
		s := r.sources[len(r.sources)-1]
		if f.accepted {
			s.tolerateWrongTypes(r.problems[before:])
		}
		if f.onlySettings {
			s.keys.registrations = registrations{}
		}
	}
}

func (r *reader) decode(name string, data []byte) {
	s := &source{text: data, keys: r.keys}
	opts := r.opts
	opts.Positions = &s.pos
	s.problems = decode.Decode(name, data, &s.keys, opts)
	for _, p := range s.problems {
		if name == "" {
			p = decode.Problem{Key: flagOf(p.Key), Message: p.Message}
		}
		r.problems = append(r.problems, p)
	}
	r.sources = append(r.sources, s)
}

func (r *reader) unreadable(path string, err error) decode.Problem {
	if err == errEmptied {
		return decode.Problem{File: path, Message: err.Error()}
	}
	if r.byAgent && errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0 {
		agent := accountOf(owner{uint32(os.Geteuid()), uint32(os.Getegid())})
		return decode.Problem{File: path, Message: agent.advice(path)}
	}

	message := "cannot be read: " + withoutPath(err)
	if errors.Is(err, fs.ErrPermission) {
		message += permissionHint(path)
	}
	return decode.Problem{File: path, Message: message}
}

// permissionHint says how to read a file without making it world-readable. Another group than the agent's would lock
// the agent out.
func permissionHint(path string) string {
	if image.Runs(os.Getenv) {
		return fmt.Sprintf("; let the container's user, %d, read it", os.Geteuid())
	}

	group, err := user.LookupGroupId(strconv.Itoa(os.Getegid()))
	if err != nil || os.Geteuid() == 0 {
		return ""
	}
	return fmt.Sprintf("; run this command with sudo. Only if the agent itself runs with the group %s, do this as root: chgrp %[1]s %s && chmod g+r %s", group.Name, terminal.ShellWord(path), terminal.ShellWord(path))
}

// withoutPath returns the text of a file error without the operation and path.
func withoutPath(err error) string {
	if cause, ok := errors.AsType[*fs.PathError](err); ok {
		return cause.Err.Error()
	}
	return err.Error()
}

// problemAt returns a problem positioned where the key was last set, or without a position if it is unset.
func (r *reader) problemAt(key, format string, args ...any) decode.Problem {
	message := fmt.Sprintf(format, args...)
	// Lists of several files are concatenated, so find the file that holds the index.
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

// length returns the number of elements of a list in this file.
func (s *source) length(list string) int {
	n := 0
	for s.pos.Has(fmt.Sprintf("%s[%d]", list, n)) {
		n++
	}
	return n
}

// cutIndex splits a key such as "recursors[2].x". list is empty if there is no index.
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
