// Package packed keeps a row in one run of bytes without pointers: a catalog holds hundreds of thousands of rows, reads few of them at
// a time, and would otherwise spend most of its memory on maps, headers of strings and copies of the same words.
//
// A row begins with its keys, the texts that it is found by. They are read in place. Everything else is read in the order in which it was written.
// Texts that are read belong to the row: they cost no allocation, and keep all of it in memory.
package packed

import "unsafe"

// Row is a packed T. Only pointers to it that Pack returned are of use. It never changes.
type Row[T any] struct {
	mark mark // the body follows it
}

type mark byte

const (
	plain     mark = 1
	withExtra mark = 2 // the row is an extended one
)

// extended is a row with something that is not packed.
type extended[T any] struct {
	mark  mark
	row   *Row[T]
	extra any
}

// Pack returns what was written as a row. extra is kept as it is, nil: nothing.
func Pack[T any](w *Writer, extra any) *Row[T] {
	all := make([]byte, 1+len(w.body))
	all[0] = byte(plain)
	copy(all[1:], w.body)
	row := (*Row[T])(unsafe.Pointer(unsafe.SliceData(all)))
	if extra != nil {
		return (*Row[T])(unsafe.Pointer(&extended[T]{withExtra, row, extra}))
	}
	return row
}

// Extra returns what was packed as it is, or nil.
func (r *Row[T]) Extra() any {
	if r.mark == withExtra {
		return (*extended[T])(unsafe.Pointer(r)).extra
	}
	return nil
}

// Read returns a reader that stands at the first key.
func (r *Row[T]) Read() Reader {
	if r.mark == withExtra {
		r = (*extended[T])(unsafe.Pointer(r)).row
	}
	return Reader{body: unsafe.Add(unsafe.Pointer(r), 1)}
}

// Key returns the text that was written at a position, counted from 0. Before it there must be texts only. Those
// who need several get them from Read in one go.
func (r *Row[T]) Key(position int) string {
	in := r.Read()
	for range position {
		in.SkipText()
	}
	return in.Text()
}
