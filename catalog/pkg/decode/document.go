// Package decode decodes JSON that people write (comments and trailing commas
// allowed) and HCL into Go structs, strictly: every unknown key, wrong type and bad value
// is reported with its file, line, column and key, and all of them at once.
package decode

import (
	"fmt"
	"reflect"

	"github.com/tailscale/hujson"
)

// Options adjusts Decode. The zero value is the strictest setting.
type Options struct {
	// File takes the text as people's files are taken: HCL as well as JSON, whichever it holds, and values as Consul
	// has them in files. A list of one stands for its element, 8080.0 is a whole number, and a duration is text.
	File bool
	// Former is asked about each key that the struct lacks, before Known is; nil knows none.
	Former func(key ForeignKey) (now Former, known bool)
	// Lenient is asked about a key whose value is idle (see [ForeignKey]) and cannot be decoded. If it returns true, the
	// key counts as absent and gets a warning instead of a problem. It may be nil.
	Lenient func(key ForeignKey) bool
	// Warn is told what works and is better written otherwise; nil: nobody is.
	Warn func(Problem)
	// AllowUnknown ignores keys that the struct lacks instead of refusing them.
	AllowUnknown bool
	// Known is asked about each key that the struct lacks, before it is called
	// unknown; nil knows none. When it answers known, a refusal becomes a problem
	// of that key, and without one the key and all below it is skipped.
	Known func(key ForeignKey) (refusal string, known bool)
	// Texts are types whose values stand in documents as strings that the caller reads.
	Texts map[reflect.Type]TextReader
	// Given reports whether a document before this one had a list at a path. Such a
	// list is added to, any other replaced. nil: none had.
	Given func(at string) bool
	// Positions, when not nil, is filled with the place of every value that was met.
	Positions *Positions
	// Shapes is kept by callers who decode many documents; nil remembers nothing.
	Shapes *Shapes
	// MaxBytes is the largest input in bytes. 0: DefaultMaxBytes.
	MaxBytes int
}

// TextReader reads the text at a path into the value that to points to. Its error is a problem of that place.
type TextReader func(at string, to any, text string) error

// ForeignKey is a key that a struct lacks.
type ForeignKey struct {
	// Path is folded (see [Fold]) and carries no indexes: "services.check.dockercontainerid".
	Path string
	// Text is the path for people: "services[0].check.docker_container_id".
	Text string
	// Value is the text of a string, and empty for other values.
	Value string
	// Idle is true when the value asks for nothing: null, false, 0, "", or a list or object of only such.
	Idle bool
}

// Former names the successor of a former key. The value counts as the successor's. An idle value is ignored.
type Former struct {
	Key string // a path from the same object, such as "telemetry.statsd_address"
	// List, when not nil, makes the value the last element of a list, behind these.
	List []string
	// Warning is told; empty: that the key is Key now.
	Warning string
}

const (
	// DefaultMaxBytes is the largest input unless Options say otherwise. Parsing
	// may take some sixty times its size in memory.
	DefaultMaxBytes = 4 << 20
	// MaxDepth is how deep objects and arrays may be nested.
	MaxDepth = 64
	// maxProblems is after how many problems a document is given up.
	maxProblems = 1000
)

// Decode decodes data into the value that into points to and returns everything
// wrong with it; name stands in the problems as the file. Empty input, or input
// of comments only, decodes as {}. What the document does not have, or has with a
// problem, keeps its former value; the rest is set, and maps get more members.
//
// Keys of objects match struct fields without regard to case and underscores. A
// field's keys are those of its tag `key:"canonical,alias,..."`, or else its
// name; `key:"-"` has none, and the fields of an embedded struct count as the
// struct's own. `key:"dns_config.node_ttl"` is a key of the object dns_config,
// which needs no struct. A null is as good as no key at all. Durations are
// strings such as "10s" or numbers of nanoseconds.
//
// A struct with a star in its tag is spread: those of its fields that have a tag
// are keys of the struct around it, by their names in place of the star.
// `key:"*"` takes them as they are, `key:"ports.*"` puts them into an object,
// `key:"*_wan"` makes retry_join_wan of retry_join. The tag `without:"name ..."` leaves some out.
//
// A value behind a pointer that has a method Preset() gets it called before its
// keys are decoded, to be given what keys that are left out mean.
//
// Decode panics when into is not a pointer, or for a field of a type it does not
// handle (channels, functions, arrays and the like); no input makes it panic.
func Decode(name string, data []byte, into any, opts Options) Problems {
	target := reflect.ValueOf(into)
	if target.Kind() != reflect.Pointer || target.IsNil() {
		panic(fmt.Sprintf("document: Decode into %T", into))
	}
	in := input{name: name, data: data, maxBytes: opts.MaxBytes, file: opts.File}
	text, root, problem := in.parse()
	d := &decoder{name: name, lines: newLines(text), opts: opts, hcl: in.hcl}
	if d.opts.Shapes == nil {
		d.opts.Shapes = &Shapes{}
	}
	if opts.Positions != nil {
		opts.Positions.reset(name, d.lines)
	}
	switch {
	case problem != nil:
		d.report(problem.offset, path{}, "%s%s", problem.message, in.parsedAs())
	case root != nil:
		if in.hcl && in.extension() == ".json" {
			d.warn(0, path{}, "contains HCL; rename it to *.hcl, because other programs expect JSON in it")
		}
		d.value(target.Elem(), root, path{})
	}
	return d.problems
}

// decoder is the state of one Decode.
type decoder struct {
	name     string
	lines    lines
	opts     Options
	hcl      bool // the text is HCL
	problems Problems
}

// warn tells of something that works all the same.
func (d *decoder) warn(offset int, at path, format string, args ...any) {
	if d.opts.Warn != nil {
		d.opts.Warn(d.problem(offset, at, format, args...))
	}
}

// report adds a problem at a byte offset.
func (d *decoder) report(offset int, at path, format string, args ...any) {
	d.add(d.problem(offset, at, format, args...))
}

// tolerate reports a problem that former releases did not see.
func (d *decoder) tolerate(offset int, at path, format string, args ...any) {
	p := d.problem(offset, at, format, args...)
	p.Tolerated = true
	d.add(p)
}

func (d *decoder) problem(offset int, at path, format string, args ...any) Problem {
	line, column := d.lines.at(offset)
	return Problem{File: d.name, Line: line, Column: column, Key: at.text, Message: fmt.Sprintf(format, args...)}
}

func (d *decoder) add(p Problem) {
	if d.full() {
		return
	}
	d.problems = append(d.problems, p)
	if d.full() {
		d.problems = append(d.problems, Problem{File: d.name, Line: p.Line, Column: p.Column, Message: "too many problems, gave up here"})
	}
}

// full reports whether the document has been given up.
func (d *decoder) full() bool { return len(d.problems) >= maxProblems }

// wants reports a value of the wrong type.
func (d *decoder) wants(v *hujson.Value, at path, what string) {
	d.report(v.StartOffset, at, "wants %s, has %s", what, describe(v))
}

// describe names the type of a value for people.
func describe(v *hujson.Value) string {
	switch v.Value.Kind() {
	case '{':
		return "an object"
	case '[':
		return "a list"
	case '"':
		return "a string"
	case '0':
		return "a number"
	case 'n':
		return "null"
	}
	return "a boolean"
}
