// Package rowjson reads and writes JSON objects as encoding/json writes them, several times as fast. It knows only what
// catalogs are full of: objects without spaces, whose values are mostly short texts and numbers. Whatever else
// comes is left to encoding/json, so the results are always the same.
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

// Reader reads one object after the other, field by field. The zero value is ready.
type Reader struct {
	// Borrow has plain texts stand in what they were read from, and not in memory of their own. They are good for as long as that stays.
	Borrow bool

	data []byte
	at   int
	odd  bool
}

// Begin goes to the beginning of an object.
func (r *Reader) Begin(data []byte) {
	r.data, r.at, r.odd = data, 0, false
	r.take('{')
}

// Plain reports whether the object was read to its end, and held nothing that only encoding/json can tell the meaning of.
// Otherwise what was read of it does not count.
func (r *Reader) Plain() bool { return !r.odd && r.at == len(r.data) }

// Odd marks the object as one that only encoding/json can read.
func (r *Reader) Odd() { r.odd = true }

// Next returns the name of the next field, whose value must be read next, or nil at the end of the object.
func (r *Reader) Next() []byte {
	if r.odd || r.at >= len(r.data) {
		r.odd = true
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
		r.odd = true
		return nil
	}
	name := r.plain()
	r.take(':')
	if r.odd {
		return nil
	}
	return name
}

func (r *Reader) take(b byte) {
	if r.at >= len(r.data) || r.data[r.at] != b {
		r.odd = true
		return
	}
	r.at++
}

// isPlain tells of octets that stand for themselves in a text.
var isPlain = func() (t [256]bool) {
	for b := ' '; b < 0x7f; b++ {
		t[b] = b != '"' && b != '\\'
	}
	return t
}()

// plain reads a text without escapes, and returns where it stands.
func (r *Reader) plain() []byte {
	text, escaped := r.text()
	if escaped {
		r.odd = true
		return nil
	}
	return text
}

// special has the highest bit of an octet set if that is no ASCII, a control character, a quote or a backslash, of those octets before which no
// other is. What it says of octets behind the first of them does not count.
func special(octets uint64) uint64 {
	const each, high = 0x0101010101010101, 0x8080808080808080
	quote, slash := octets^each*'"', octets^each*'\\'
	return (octets | (octets - each*' ') | (quote - each) | (slash - each)) & high
}

// text reads a text and reports whether its octets mean something else than themselves. It is then returned with its quotes.
func (r *Reader) text() (text []byte, escaped bool) {
	start := r.at
	r.take('"')
	if r.odd {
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
	for at < len(data) && isPlain[data[at]] {
		at++
	}
	for ; at < len(data) && data[at] != '"'; at++ {
		if !isPlain[data[at]] {
			escaped = true
			if data[at] == '\\' {
				at++
			}
		}
	}
	if at >= len(data) {
		r.odd = true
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

// Text reads a text.
func (r *Reader) Text() string {
	text, escaped := r.text()
	if !escaped {
		return r.string(text)
	}
	var s string
	if json.Unmarshal(text, &s) != nil {
		r.odd = true
	}
	return s
}

func (r *Reader) string(text []byte) string {
	if r.Borrow {
		return unsafe.String(unsafe.SliceData(text), len(text))
	}
	return string(text)
}

// Texts reads a list of texts.
func (r *Reader) Texts() []string {
	list := make([]string, 0, 1)
	r.List(func() { list = append(list, r.Text()) })
	return list
}

// Octets reads octets, which encoding/json writes in base64.
func (r *Reader) Octets() []byte {
	if r.Is("null") {
		return nil
	}
	text := r.plain()
	octets := make([]byte, base64.StdEncoding.DecodedLen(len(text)))
	n, err := base64.StdEncoding.Decode(octets, text)
	if err != nil {
		r.odd = true
	}
	return octets[:n]
}

// Object begins to read an object that is a value. Its fields come next.
func (r *Reader) Object() { r.take('{') }

// List reads a list, each value by a call of read.
func (r *Reader) List(read func()) {
	r.take('[')
	for !r.odd {
		read()
		if r.odd || r.at >= len(r.data) || r.data[r.at] != ',' {
			break
		}
		r.at++
	}
	r.take(']')
}

// Map reads an object whose values are all texts into a map.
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

// Is reads a value if it is written like this, and reports whether it was.
func (r *Reader) Is(value string) bool {
	if !bytes.HasPrefix(r.data[r.at:], []byte(value)) {
		return false
	}
	r.at += len(value)
	return true
}

// Uint reads a number that is not negative.
func (r *Reader) Uint() uint64 {
	start, n := r.at, uint64(0)
	for ; r.at < len(r.data); r.at++ {
		digit := uint64(r.data[r.at] - '0')
		if digit > 9 {
			break
		}
		if n > math.MaxUint64/10-1 {
			r.odd = true // and maybe too large
			return 0
		}
		n = n*10 + digit
	}
	if r.at == start || r.at > start+1 && r.data[start] == '0' || r.at < len(r.data) && r.data[r.at] != ',' && r.data[r.at] != '}' {
		r.odd = true
	}
	return n
}

// Int reads a number that is not negative.
func (r *Reader) Int() int {
	n := r.Uint()
	if n > math.MaxInt {
		r.odd = true
	}
	return int(n)
}

// Bool reads a truth value.
func (r *Reader) Bool() bool {
	yes := r.Is("true")
	if !yes && !r.Is("false") {
		r.odd = true
	}
	return yes
}

// Value has encoding/json read a value of any kind.
func (r *Reader) Value(into any) {
	start, depth := r.at, 0
	for !r.odd && r.at < len(r.data) {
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
	r.odd = true
}

func (r *Reader) decode(start int, into any) {
	if json.Unmarshal(r.data[start:r.at], into) != nil {
		r.odd = true
	}
}
