// Package rowjson reads and writes the JSON of catalog rows several times as fast as encoding/json. It handles only
// compact objects whose values are mostly short strings and numbers. It leaves everything else to encoding/json, so the
// results are always the same.
package rowjson

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"math"
	"math/bits"
	"unicode/utf8"
	"unsafe"
)

// Reader reads objects field by field. The zero value is ready to use.
type Reader struct {
	// Borrow makes unescaped strings point into the input instead of copying them. They are valid only as long as the
	// input is.
	Borrow bool

	data   []byte
	at     int
	failed bool
}

// Begin starts reading an object.
func (r *Reader) Begin(data []byte) {
	r.data, r.at, r.failed = data, 0, false
	r.take('{')
}

// OK reports whether the whole object was read. If not, the caller discards what it read and uses encoding/json.
func (r *Reader) OK() bool { return !r.failed && r.at == len(r.data) }

// Fail marks the object as one that only encoding/json can read.
func (r *Reader) Fail() { r.failed = true }

// Next returns the next field's name, or nil at the end of the object. The caller must then read its value.
func (r *Reader) Next() []byte {
	if r.failed || r.at >= len(r.data) {
		r.failed = true
		return nil
	}
	switch before := r.data[r.at-1]; {
	case r.data[r.at] == '}':
		r.at++
		return nil
	case before == '{': // the first field
	case r.data[r.at] == ',':
		r.at++
	default:
		r.failed = true
		return nil
	}
	name := r.literal()
	r.take(':')
	if r.failed {
		return nil
	}
	return name
}

func (r *Reader) take(b byte) {
	if r.at >= len(r.data) || r.data[r.at] != b {
		r.failed = true
		return
	}
	r.at++
}

// isLiteral marks the ASCII bytes that need no escaping in a string.
var isLiteral = func() (t [256]bool) {
	for b := ' '; b < 0x7f; b++ {
		t[b] = b != '"' && b != '\\'
	}
	return t
}()

// literal reads a string without escapes, and returns it as a part of the input.
func (r *Reader) literal() []byte {
	text, escaped := r.text()
	if escaped {
		r.failed = true
		return nil
	}
	return text
}

// special sets the high bit of the first byte that is non-ASCII, a control character, a quote or a backslash. Its bits
// for later bytes are meaningless.
func special(data uint64) uint64 {
	const each, high = 0x0101010101010101, 0x8080808080808080
	quote, slash := data^each*'"', data^each*'\\'
	return (data | (data - each*' ') | (quote - each) | (slash - each)) & high
}

// text reads a string. If it needs unescaping, escaped is true and the result includes the quotes.
func (r *Reader) text() (text []byte, escaped bool) {
	start := r.at
	r.take('"')
	if r.failed {
		return nil, false
	}
	data := r.data
	at := r.at
	for at+8 <= len(data) {
		special := special(binary.LittleEndian.Uint64(data[at:]))
		at += bits.TrailingZeros64(special) / 8 // 8 if there is none
		if special != 0 {
			break
		}
	}
	for at < len(data) && isLiteral[data[at]] {
		at++
	}
	for ; at < len(data) && data[at] != '"'; at++ {
		if !isLiteral[data[at]] {
			escaped = true
			if data[at] == '\\' {
				at++
			}
		}
	}
	if at >= len(data) {
		r.failed = true
		return nil, false
	}
	r.at = at + 1
	if !escaped {
		return data[start+1 : at], false
	}
	if text = data[start+1 : at]; bytes.IndexByte(text, '\\') < 0 && utf8.Valid(text) && !hasControl(text) {
		return text, false
	}
	return data[start:r.at], true
}

func hasControl(text []byte) bool {
	for _, b := range text {
		if b < ' ' {
			return true
		}
	}
	return false
}

// Text reads a string.
func (r *Reader) Text() string {
	text, escaped := r.text()
	if !escaped {
		return r.string(text)
	}
	var s string
	if json.Unmarshal(text, &s) != nil {
		r.failed = true
	}
	return s
}

func (r *Reader) string(text []byte) string {
	if r.Borrow {
		return unsafe.String(unsafe.SliceData(text), len(text))
	}
	return string(text)
}

// Texts reads a list of strings.
func (r *Reader) Texts() []string {
	list := make([]string, 0, 1)
	r.List(func() { list = append(list, r.Text()) })
	return list
}

// Bytes reads base64 data.
func (r *Reader) Bytes() []byte {
	if r.Is("null") {
		return nil
	}
	text := r.literal()
	data := make([]byte, base64.StdEncoding.DecodedLen(len(text)))
	n, err := base64.StdEncoding.Decode(data, text)
	if err != nil {
		r.failed = true
	}
	return data[:n]
}

// Object starts reading a nested object.
func (r *Reader) Object() { r.take('{') }

// List reads a list, and calls read for each element.
func (r *Reader) List(read func()) {
	r.take('[')
	for !r.failed {
		read()
		if r.failed || r.at >= len(r.data) || r.data[r.at] != ',' {
			break
		}
		r.at++
	}
	r.take(']')
}

// Map reads an object of strings into a map.
func (r *Reader) Map(into *map[string]string) {
	r.take('{')
	if *into == nil {
		*into = map[string]string{}
	}
	for {
		name := r.Next()
		if name == nil {
			return
		}
		(*into)[r.string(name)] = r.Text()
	}
}

// Is consumes the next value if it equals the given JSON, and reports whether it did.
func (r *Reader) Is(value string) bool {
	if !bytes.HasPrefix(r.data[r.at:], []byte(value)) {
		return false
	}
	r.at += len(value)
	return true
}

// Uint reads a non-negative number.
func (r *Reader) Uint() uint64 {
	start, n := r.at, uint64(0)
	for ; r.at < len(r.data); r.at++ {
		digit := uint64(r.data[r.at] - '0')
		if digit > 9 {
			break
		}
		if n > math.MaxUint64/10-1 {
			r.failed = true // it may overflow
			return 0
		}
		n = n*10 + digit
	}
	if r.at == start || r.at > start+1 && r.data[start] == '0' || r.at < len(r.data) && r.data[r.at] != ',' && r.data[r.at] != '}' {
		r.failed = true
	}
	return n
}

// Int reads a non-negative number.
func (r *Reader) Int() int {
	n := r.Uint()
	if n > math.MaxInt {
		r.failed = true
	}
	return int(n)
}

// Bool reads a boolean.
func (r *Reader) Bool() bool {
	yes := r.Is("true")
	if !yes && !r.Is("false") {
		r.failed = true
	}
	return yes
}

// Value reads any value with encoding/json.
func (r *Reader) Value(into any) {
	start, depth := r.at, 0
	for !r.failed && r.at < len(r.data) {
		switch r.data[r.at] {
		case '"':
			r.text()
			continue
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		case ',':
			if depth == 0 {
				r.decode(start, into)
				return
			}
		}
		if depth < 0 {
			r.decode(start, into)
			return
		}
		r.at++
	}
	r.failed = true
}

func (r *Reader) decode(start int, into any) {
	if json.Unmarshal(r.data[start:r.at], into) != nil {
		r.failed = true
	}
}
