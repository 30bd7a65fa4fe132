package packed

import (
	"strings"
	"unsafe"
)

// Reader reads what a row holds, in the order in which it was written. It checks no bounds: rows are only made by Pack.
type Reader struct {
	body unsafe.Pointer
	at   int // next octet
}

func (r *Reader) octet(at int) byte { return *(*byte)(unsafe.Add(r.body, at)) }

// text returns a part of the row. An empty one must not point behind the row, or the garbage collector would object.
func (r *Reader) text(at, size int) string {
	if size == 0 {
		return ""
	}
	return unsafe.String((*byte)(unsafe.Add(r.body, at)), size)
}

// Uint reads a number.
func (r *Reader) Uint() uint64 {
	if b := r.octet(r.at); b < 0x80 {
		r.at++
		return uint64(b)
	}
	return r.longUint()
}

func (r *Reader) longUint() (n uint64) {
	for shift := 0; ; shift += 7 {
		b := r.octet(r.at)
		r.at++
		n |= uint64(b&0x7f) << shift
		if b < 0x80 {
			return n
		}
	}
}

// Int reads a number.
func (r *Reader) Int() int { return int(r.Uint()) }

// Bool reads a truth value.
func (r *Reader) Bool() bool { return r.Uint() != 0 }

// Text reads a text.
func (r *Reader) Text() string {
	head := r.Int()
	size := head >> 1
	if head&1 == 0 {
		r.at += size
		return r.text(r.at-size, size)
	}
	where := r.Int()
	if where&1 != 0 {
		return common[where>>1:][:size]
	}
	return r.text(where>>1, size)
}

// SkipText passes over a text.
func (r *Reader) SkipText() {
	if head := r.Int(); head&1 == 0 {
		r.at += head >> 1
	} else {
		r.Uint()
	}
}

// Prose reads a text that Prose wrote.
func (r *Reader) Prose() string {
	n := r.Int()
	if n == 1 {
		return r.Text()
	}
	var room [maxParts]string
	parts := room[:n]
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
