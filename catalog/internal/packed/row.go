// Package packed stores a row as one byte slice without pointers. A catalog holds hundreds of thousands of rows and
// reads few at a time. Unpacked, most of its memory would go to maps, string headers and copies of the same words.
//
// A row starts with its keys, which indexes compare in place. The other values are read in the order in which they were
// written. Returned strings point into the row: they cost no allocation, but keep the whole row alive.
package packed

import "unsafe"

// Row is an immutable packed T. Only pointers that Pack returns are valid.
type Row[T any] struct {
	tag tag // the body follows in memory
}

type tag byte

const (
	withoutExtra tag = 1
	withExtra    tag = 2 // the pointer is to an extended
)

// extended is a row with an additional unpacked value.
type extended[T any] struct {
	tag   tag
	row   *Row[T]
	extra any
}

// Pack returns the written values as a row. extra, which may be nil, is kept unpacked.
func Pack[T any](w *Writer, extra any) *Row[T] {
	all := make([]byte, 1+len(w.body))
	all[0] = byte(withoutExtra)
	copy(all[1:], w.body)
	row := (*Row[T])(unsafe.Pointer(unsafe.SliceData(all)))
	if extra != nil {
		return (*Row[T])(unsafe.Pointer(&extended[T]{withExtra, row, extra}))
	}
	return row
}

// Extra returns the row's unpacked value, or nil.
func (r *Row[T]) Extra() any {
	if r.tag == withExtra {
		return (*extended[T])(unsafe.Pointer(r)).extra
	}
	return nil
}

// Read returns a reader positioned at the first key.
func (r *Row[T]) Read() Reader {
	if r.tag == withExtra {
		r = (*extended[T])(unsafe.Pointer(r)).row
	}
	return Reader{body: unsafe.Add(unsafe.Pointer(r), 1)}
}

// Key returns the string at a position, counted from 0. All earlier values must be strings. For several keys, Read is
// faster.
func (r *Row[T]) Key(position int) string {
	in := r.Read()
	for range position {
		in.SkipText()
	}
	return in.Text()
}
