// Package decode strictly decodes HCL, and JSON with comments and trailing commas, into Go structs. It reports every
// unknown key, wrong type and bad value at once, each with its file, line, column and key.
package decode

import (
	"fmt"
	"reflect"

	"github.com/tailscale/hujson"
)

// Options adjusts Decode. The zero value is the strictest setting.
type Options struct {
	// File applies the rules for config files. The text may be HCL or JSON, and values follow Consul: a list of one
	// stands for its element, 8080.0 is an integer, and a duration is a string.
	File bool
	// Former, if not nil, translates renamed keys. It is asked about each unknown key before Known.
	Former func(key ForeignKey) (now Former, known bool)
	// Warn, if not nil, receives input that works but should be written differently.
	Warn func(Problem)
	// StringAsList lets a string stand for the list that has only this string.
	StringAsList bool
	// AllowUnknown ignores unknown keys.
	AllowUnknown bool
	// Known, if not nil, is asked about each key that the struct lacks. If it returns known, a non-empty refusal
	// becomes that key's problem, and otherwise the key and its value are skipped.
	Known func(key ForeignKey) (refusal string, known bool)
	// Texts maps types to functions that parse them from strings.
	Texts map[reflect.Type]TextReader
	// Given, if not nil, reports whether an earlier document had a list at a path. Such a list is extended; any other
	// is replaced.
	Given func(at string) bool
	// Positions, if not nil, receives the position of every value.
	Positions *Positions
	// Shapes, if not nil, caches reflection results across documents.
	Shapes *Shapes
	// MaxBytes is the largest input in bytes. 0: DefaultMaxBytes.
	MaxBytes int
}

// TextReader parses the string at a path into *to. Its error is reported at that position.
type TextReader func(at string, to any, text string) error

// ForeignKey is a key that a struct lacks.
type ForeignKey struct {
	// Path is folded (see [Fold]) and carries no indexes: "services.check.dockercontainerid".
	Path string
	// Text is the path for messages: "services[0].check.docker_container_id".
	Text string
	// Value is the value if it is a string, and otherwise empty.
	Value string
	// Empty is true for null, false, 0, "", and lists or objects of only such values.
	Empty bool
	// Nested says that the value is an object or a list.
	Nested bool
	// HoldsObject says that the value is an object, or a list with one.
	HoldsObject bool
}

// Former names the successor of a former key. The value counts as the successor's. An empty value is ignored.
type Former struct {
	Key string // a path from the same object, such as "telemetry.statsd_address"
	// List, if not nil, turns the value into a list: these elements followed by the value.
	List []string
	// Warning replaces the default warning, which names Key.
	Warning string
}

const (
	// DefaultMaxBytes is the default input limit. Parsing may take about sixty times the input's size in memory.
	DefaultMaxBytes = 4 << 20
	// MaxDepth is how deep objects and arrays may be nested.
	MaxDepth = 64
	// maxProblems is the number of problems after which decoding stops.
	maxProblems = 1000
)

// Decode decodes data into *into and returns all problems, with name as their file. Empty input decodes as {}. Fields
// that are missing or have a problem keep their values, and maps are extended.
//
// Keys match struct fields regardless of case and underscores. Null counts as a missing key. Durations are strings such
// as "10s", or nanoseconds. Outside of files, an empty duration counts as a missing key too. Tags name the keys:
//   - `key:"canonical,alias"` sets a field's keys. The default is its name, and `key:"-"` has none.
//   - `key:"dns_config.node_ttl"` is a key in the object dns_config, which needs no struct.
//   - A star flattens a struct: each of its tagged fields replaces the star. `key:"*"` keeps the names,
//     `key:"ports.*"` nests them, and `key:"*_wan"` turns retry_join into retry_join_wan.
//   - `without:"name ..."` omits some flattened keys.
//
// The fields of an embedded struct count as the outer struct's. If a pointer's target has a method Preset(), Decode
// calls it first to set defaults.
//
// Decode panics if into is not a pointer or has a field of an unsupported type, such as a channel. No input makes it
// panic.
func Decode(name string, data []byte, into any, opts Options) Problems {
	target := reflect.ValueOf(into)
	if target.Kind() != reflect.Pointer || target.IsNil() {
		panic(fmt.Sprintf("decode: Decode into %T", into))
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

// warn reports input that works but should change.
func (d *decoder) warn(offset int, at path, format string, args ...any) {
	if d.opts.Warn != nil {
		d.opts.Warn(d.problem(offset, at, format, args...))
	}
}

// report adds a problem at a byte offset.
func (d *decoder) report(offset int, at path, format string, args ...any) {
	d.add(d.problem(offset, at, format, args...))
}

// tolerate reports a problem that does not keep an agent from starting.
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

// full reports whether the problem limit is reached.
func (d *decoder) full() bool { return len(d.problems) >= maxProblems }

// wants reports a value of the wrong type.
func (d *decoder) wants(v *hujson.Value, at path, what string) {
	d.report(v.StartOffset, at, "wants %s, has %s", what, describe(v))
}

// describe names a value's type for a message.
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
