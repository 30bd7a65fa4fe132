package timeline

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/pkg/atomicfile"
)

// fileName has the format's version. A later format gets another name, and imports this file.
const fileName = "events.v1"

// line is one line of the file. It has these fields, separated by tabs: the CRC-32 of the rest in hex, the time in Unix
// milliseconds, the log index, the three parts of the scope, and an event or a position as JSON. Scans read the first
// fields without decoding the JSON.
type line struct {
	text  []byte // all of it, with the newline; valid until the next line is read
	time  time.Time
	index uint64
	scope [scopeDepth][]byte
	body  []byte
}

// scopeDepth is the number of levels in a scope: the kind, a group such as a service, and a subject such as an
// instance. A kind that has no groups leaves that part empty.
const scopeDepth = 3

// positionKind is the kind of a line that holds a position.
const positionKind = "position"

func (l *line) is(kind api.HistoryKind) bool { return string(l.scope[0]) == string(kind) }

// isGap needs no decoding. No name or detail can match, because JSON escapes its quotes.
func (l *line) isGap() bool { return bytes.Contains(l.body, []byte(`"Action":"`+api.ActionGap+`"`)) }

func (l *line) event() (e api.HistoryEvent, err error) {
	if err := json.Unmarshal(l.body, &e); err != nil {
		return e, fmt.Errorf("event at index %d of the history: %w", l.index, err)
	}
	return e, nil
}

// scopeOf returns the scope of an event, with names escaped so that they hold no tab or newline.
func scopeOf(e *api.HistoryEvent) [scopeDepth]string {
	scope := [scopeDepth]string{string(e.Kind), groupOf(e.Service)}
	switch {
	case e.Kind == api.HistoryKey:
		scope[1] = escape(keyGroup(e.Name))
		if !e.Prefix || e.Action != api.ActionGap {
			scope[2] = escape(e.Name)
		}
	case e.Kind != api.HistoryLeader && e.Node+e.Name != "":
		scope[2] = escape(catalog.Fold(e.Node) + "/" + e.Name)
	}
	return scope
}

func groupOf(service string) string { return escape(catalog.Fold(service)) }

// keyGroup returns the first folder of a key, or "".
func keyGroup(key string) string { return key[:strings.IndexByte(key, '/')+1] }

func escape(name string) string {
	quoted := strconv.Quote(name)
	return quoted[1 : len(quoted)-1]
}

func appendEvent(to []byte, e *api.HistoryEvent) []byte {
	return appendLine(to, e.Time, e.Index, scopeOf(e), e)
}

func appendPosition(to []byte, at *position) []byte {
	return appendLine(to, at.Time, at.Index, [scopeDepth]string{positionKind}, at)
}

func appendLine[T api.HistoryEvent | position](to []byte, when time.Time, index uint64, scope [scopeDepth]string, value *T) []byte {
	body, _ := json.Marshal(value) // cannot fail: it holds only strings, numbers and recent times
	rest := fmt.Appendf(nil, "%d\t%d\t%s\t%s\t%s\t%s\n", when.UnixMilli(), index, scope[0], scope[1], scope[2], body)
	return append(fmt.Appendf(to, "%08x\t", crc32.ChecksumIEEE(rest)), rest...)
}

// parseLine reports false for a damaged line.
func parseLine(text []byte) (l line, ok bool) {
	rest := text
	next := func() (field []byte) {
		field, rest, _ = bytes.Cut(rest, []byte{'\t'})
		return field
	}
	sum, err := strconv.ParseUint(string(next()), 16, 32)
	if err != nil || len(rest) == 0 || uint32(sum) != crc32.ChecksumIEEE(rest) {
		return l, false
	}
	millis, badTime := strconv.ParseInt(string(next()), 10, 64)
	index, badIndex := strconv.ParseUint(string(next()), 10, 64)
	l = line{text: text, time: time.UnixMilli(millis), index: index, scope: [scopeDepth][]byte{next(), next(), next()}}
	l.body = rest
	return l, badTime == nil && badIndex == nil
}

// scanLines calls visit for each line, with the offset of its end. Damaged lines appear as one gap event before the next
// intact line, so that no reader takes the events around them for complete.
func (f *file) scanLines(r io.Reader, visit func(l *line, end int64) error) error {
	in := bufio.NewReaderSize(r, 256<<10)
	var offset int64
	var before uint64 // index of the last intact line
	var l line
	for damaged := false; ; {
		text, err := in.ReadSlice('\n')
		if err == bufio.ErrBufferFull {
			text = bytes.Clone(text)
			var more []byte
			more, err = in.ReadBytes('\n')
			text = append(text, more...)
		}
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		offset += int64(len(text))
		intact, ok := parseLine(text)
		if ok && damaged {
			f.damaged = append(f.damaged, Span{After: max(before, 1) - 1, Through: intact.index, Time: intact.time.UTC()})
			gap := lost(intact.index, intact.time.UTC(), "the file of the history is damaged here")
			l, _ = parseLine(appendEvent(nil, &gap))
			if err := visit(&l, offset-int64(len(text))); err != nil {
				return err
			}
		}
		if l, damaged = intact, !ok; ok {
			before = l.index
			if err := visit(&l, offset); err != nil {
				return err
			}
		}
	}
}

// file holds the lines of a timeline: on disk, and in memory those that are not written yet.
type file struct {
	path      string // empty: everything stays in memory
	size      int64  // of the lines on disk
	unwritten []byte
	oldest    time.Time // of all events; zero without any
	damaged   []Span    // found by scans
}

// openFile returns the file and its last position. Whatever follows that position is from an unfinished write, and the
// raft log still has its entries.
func openFile(dir string, log *slog.Logger) (*file, position) {
	if dir == "" {
		return &file{}, position{}
	}
	f := &file{path: filepath.Join(dir, fileName)}
	at, err := f.load(dir)
	switch {
	case err == nil:
		return f, at
	case errors.Is(err, fs.ErrNotExist):
	case atomicfile.IsDamage(err):
		atomicfile.GiveUp(log, f.path, "the history of this server", err)
	default:
		log.Warn("cannot read the history, and keeps new events only in memory", "error", atomicfile.Explain(err))
		return &file{}, position{}
	}
	return &file{path: f.path}, position{}
}

func (f *file) load(dir string) (at position, err error) {
	if err := errors.Join(atomicfile.Dir(dir), atomicfile.Sweep(dir)); err != nil {
		return at, err
	}
	in, err := os.Open(f.path)
	if err != nil {
		return at, err
	}
	defer in.Close()
	var last []byte
	err = f.scanLines(in, func(l *line, end int64) error {
		if l.is(positionKind) {
			last, f.size = append(last[:0], l.body...), end
		} else {
			f.noteTime(l.time)
		}
		return nil
	})
	if err != nil || last == nil {
		return at, err
	}
	return at, json.Unmarshal(last, &at)
}

func (f *file) noteTime(when time.Time) {
	if f.oldest.IsZero() || when.Before(f.oldest) {
		f.oldest = when
	}
}

func (f *file) len() int64 { return f.size + int64(len(f.unwritten)) }

// vanished reports whether someone has deleted or emptied the file. It then starts anew.
func (f *file) vanished() bool {
	if f.size == 0 {
		return false
	}
	info, err := os.Stat(f.path)
	if err == nil && info.Size() >= f.size || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	*f = file{path: f.path}
	return true
}

// add appends events and the position after them in memory.
func (f *file) add(events []api.HistoryEvent, at position) {
	for i := range events {
		f.unwritten = appendEvent(f.unwritten, &events[i])
		f.noteTime(events[i].Time)
	}
	f.unwritten = appendPosition(f.unwritten, &at)
}

// write moves the unwritten lines to disk. After an error they stay in memory, and the next call tries again.
func (f *file) write(sync bool) error {
	if f.path == "" || len(f.unwritten) == 0 {
		return nil
	}
	if f.size == 0 {
		if err := atomicfile.Dir(filepath.Dir(f.path)); err != nil {
			return err
		}
	}
	out, err := os.OpenFile(f.path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if err = out.Truncate(f.size); err == nil {
		_, err = out.WriteAt(f.unwritten, f.size)
	}
	if err == nil && sync {
		err = out.Sync()
	}
	if err = errors.Join(err, out.Close()); err == nil {
		f.size, f.unwritten = f.len(), nil
	}
	return err
}

// scan calls visit for each event's line, oldest first.
func (f *file) scan(visit func(*line) error) error {
	var lines io.Reader = bytes.NewReader(f.unwritten)
	if f.size > 0 {
		in, err := os.Open(f.path)
		if err != nil {
			return err
		}
		defer in.Close()
		lines = io.MultiReader(io.LimitReader(in, f.size), lines)
	}
	return f.scanLines(lines, func(l *line, _ int64) error {
		if l.is(positionKind) {
			return nil
		}
		return visit(l)
	})
}

// rewrite replaces all lines by those that fill passes to keep, and a position. fill may scan the old lines.
func (f *file) rewrite(at position, fill func(keep func(*line) error) error) error {
	next := file{path: f.path}
	write := func(to io.Writer) error {
		out := bufio.NewWriterSize(to, 256<<10)
		put := func(text []byte) error {
			n, err := out.Write(text)
			next.size += int64(n)
			return err
		}
		err := fill(func(l *line) error {
			next.noteTime(l.time)
			return put(l.text)
		})
		return errors.Join(err, put(appendPosition(nil, &at)), out.Flush())
	}
	var err error
	if f.path != "" {
		err = atomicfile.ReplaceBy(f.path, write)
	} else {
		var all bytes.Buffer
		err = write(&all)
		next.size, next.unwritten = 0, all.Bytes()
	}
	if err == nil {
		*f = next
	}
	return err
}
