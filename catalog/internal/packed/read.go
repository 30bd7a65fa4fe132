package packed

import (
	"strings"
	"unsafe"
)

// Reader reads a row's values in the order in which they were written. It checks no bounds, because only Pack creates
// rows.
type Reader struct {
	body unsafe.Pointer
	at   int // offset of the next byte
}

func (r *Reader) byteAt(at int) byte { return *(*byte)(unsafe.Add(r.body, at)) }

// text returns a substring of the row. An empty one must not point past the row, or the garbage collector would fail.
func (r *Reader) text(at, size int) string {
	if size == 0 {
		return ""
	}
	return unsafe.String((*byte)(unsafe.Add(r.body, at)), size)
}

// Uint reads a number.
func (r *Reader) Uint() uint64 {
	if b := r.byteAt(r.at); b < 0x80 {
		r.at++
		return uint64(b)
	}
	return r.longUint()
}

func (r *Reader) longUint() (n uint64) {
	for shift := 0; ; shift += 7 {
		b := r.byteAt(r.at)
		r.at++
		n |= uint64(b&0x7f) << shift
		if b < 0x80 {
			return n
		}
	}
}

// Int reads a number.
func (r *Reader) Int() int { return int(r.Uint()) }

// Bool reads a boolean.
func (r *Reader) Bool() bool { return r.Uint() != 0 }

// Text reads a string.
func (r *Reader) Text() string {
	head := r.Int()
	size := head >> 1
	if head&1 == 0 {
		r.at += size
		return r.text(r.at-size, size)
	}
	where := r.Int()
	if where&1 != 0 {
		return dictionary[where>>1:][:size]
	}
	return r.text(where>>1, size)
}

// SkipText skips a string.
func (r *Reader) SkipText() {
	if head := r.Int(); head&1 == 0 {
		r.at += head >> 1
	} else {
		r.Uint()
	}
}

// SkipTexts skips n strings. A list and prose are a count and that many strings, and a map has twice as many.
func (r *Reader) SkipTexts(n int) {
	for range n {
		r.SkipText()
	}
}

// Prose reads a string that [Writer.Prose] wrote.
func (r *Reader) Prose() string {
	n := r.Int()
	if n == 1 {
		return r.Text()
	}
	var buf [maxParts]string
	parts := buf[:n]
	for i := range parts {
		parts[i] = r.Text()
	}
	return strings.Join(parts, "")
}

// Texts reads a list. An empty one is nil.
func (r *Reader) Texts() []string {
	n := r.Int()
	if n == 0 {
		return nil
	}
	list := make([]string, n)
	for i := range list {
		list[i] = r.Text()
	}
	return list
}

// Map reads a map. An empty one is nil.
func (r *Reader) Map() map[string]string {
	n := r.Int()
	if n == 0 {
		return nil
	}
	m := make(map[string]string, n)
	for range n {
		k := r.Text()
		m[k] = r.Text()
	}
	return m
}
