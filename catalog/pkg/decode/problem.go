package decode

import (
	"errors"
	"slices"
	"sort"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Problem is one error in a document.
type Problem struct {
	File    string // as given to Decode; may be empty
	Line    int    // from 1; 0: no particular place
	Column  int    // in characters, from 1
	Key     string // path such as "services[0].check.interval"; empty: the document itself
	Message string
	// Tolerated marks input that is probably a mistake, but with which an agent still starts.
	Tolerated bool `json:"-"`
}

// Error returns "file:line:column: key: message" without the parts that are empty.
func (p Problem) Error() string {
	var b strings.Builder
	if p.File != "" {
		b.WriteString(p.File + ":")
	}
	if p.Line > 0 {
		b.WriteString(strconv.Itoa(p.Line) + ":" + strconv.Itoa(p.Column) + ":")
	}
	if b.Len() > 0 {
		b.WriteByte(' ')
	}
	if p.Key != "" {
		b.WriteString(p.Key + ": ")
	}
	b.WriteString(p.Message)
	return b.String()
}

// Problems lists the errors of one or more documents, in the order found.
type Problems []Problem

// Join returns the problems' texts with sep between them.
func (p Problems) Join(sep string) string {
	texts := make([]string, len(p))
	for i, q := range p {
		texts[i] = q.Error()
	}
	return strings.Join(texts, sep)
}

// Split separates the problems that prevent a start from the tolerated ones.
func (p Problems) Split() (fatal, tolerated Problems) {
	for _, q := range p {
		if q.Tolerated {
			tolerated = append(tolerated, q)
		} else {
			fatal = append(fatal, q)
		}
	}
	return fatal, tolerated
}

// Err returns an error with one problem per line, or nil if there are none.
func (p Problems) Err() error {
	if len(p) == 0 {
		return nil
	}
	return errors.New(p.Join("\n"))
}

// lines turns byte offsets into lines and columns.
type lines struct {
	text   []byte
	begins []int // offsets

	// inner has the offsets of the bytes that continue a character. Programs write a whole document on one line, so
	// counting the characters before each value would take quadratic time.
	inner []int
}

func newLines(text []byte) lines {
	l := lines{text: text, begins: []int{0}}
	for offset := 0; offset < len(text); {
		c, width := utf8.DecodeRune(text[offset:])
		if c == '\n' {
			l.begins = append(l.begins, offset+1)
		}
		for i := 1; i < width; i++ {
			l.inner = append(l.inner, offset+i)
		}
		offset += width
	}
	return l
}

// at returns the line and column of a byte offset, both from 1. Columns count characters.
func (l lines) at(offset int) (line, column int) {
	i := sort.SearchInts(l.begins, offset+1) - 1
	return i + 1, l.charactersBefore(min(offset, len(l.text))) - l.charactersBefore(l.begins[i]) + 1
}

func (l lines) charactersBefore(offset int) int { return offset - sort.SearchInts(l.inner, offset) }

// path locates a value in a document, in three forms.
type path struct {
	text    string // for messages: "services[0].check.interval"
	folded  string // for Positions: "services[0].check.interval" with every key folded
	pattern string // for Options.Known: "services.check.interval"
}

// key descends into an object's member.
func (p path) key(name string) path {
	if p.full() {
		return p
	}
	folded := Fold(name[:min(len(name), maxPathBytes)])
	if p.text == "" {
		return path{text: quote(name), folded: folded, pattern: folded}
	}
	return path{text: p.text + "." + quote(name), folded: p.folded + "." + folded, pattern: p.pattern + "." + folded}
}

// maxPathBytes is the length at which a path stops growing. Each value copies its parent's path, so long paths take quadratic memory.
const maxPathBytes = 512

func (p path) full() bool { return len(p.folded) >= maxPathBytes }

// index descends into a list's element.
func (p path) index(i int) path {
	if p.full() {
		return p
	}
	at := bracket(i)
	return path{text: p.text + at, folded: p.folded + at, pattern: p.pattern}
}

// Positions maps a document's values to lines and columns.
type Positions struct {
	name    string
	lines   lines
	offsets map[string]int // by folded path
}

func (p *Positions) reset(name string, l lines) {
	*p = Positions{name: name, lines: l, offsets: map[string]int{}}
}

// Has reports whether the document has a value at a path (see At).
func (p *Positions) Has(at string) bool {
	_, ok := p.offsets[foldPath(at)]
	return ok
}

// At returns the line and column of the value at a path such as "services[1].check.interval". Keys match as in Decode.
// For a missing value it returns the nearest enclosing one.
func (p *Positions) At(at string) (line, column int) {
	for at = foldPath(at); at != ""; at = parent(at) {
		if offset, ok := p.offsets[at]; ok {
			return p.lines.at(offset)
		}
	}
	if p.lines.begins == nil {
		return 1, 1
	}
	return p.lines.at(p.offsets[""])
}

// Problem returns a problem at the value with the given path.
func (p *Positions) Problem(at, message string) Problem {
	line, column := p.At(at)
	return Problem{File: p.name, Line: line, Column: column, Key: at, Message: message}
}

// File returns the document's name.
func (p *Positions) File() string { return p.name }

// parent cuts the last key or index off a path.
func parent(at string) string {
	return at[:max(strings.LastIndexAny(at, ".["), 0)]
}

// foldPath folds the keys of a path. Dots and brackets stay.
func foldPath(at string) string { return Fold(at) }

// Fold returns the form in which keys are compared: ASCII lower case without underscores.
func Fold(key string) string {
	if !strings.ContainsFunc(key, func(r rune) bool { return r == '_' || 'A' <= r && r <= 'Z' }) {
		return key
	}
	b := slices.DeleteFunc([]byte(key), func(c byte) bool { return c == '_' })
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] = c + 'a' - 'A'
		}
	}
	return string(b)
}
