package catalog

import (
	"strings"

	"muster/catalog/internal/packed"
)

// packedTable stores its rows packed, because there are many. It takes and returns unpacked rows, and each read returns
// a new one.
type packedTable[T any] struct {
	packed table[packed.Row[T]]
	*packing[T]
}

// packing describes how rows are packed and what a write triggers. It is immutable.
type packing[T any] struct {
	pack        func(*T) *packed.Row[T]
	unpack      func(*packed.Row[T]) *T
	watches     func(row *T, touch func(watchKey)) // as in [layout]
	beforeWrite func(t *tx, row *T, gone bool)
}

func (p *packing[T]) effects() (func(*T, func(watchKey)), func(*tx, *T, bool)) {
	return p.watches, p.beforeWrite
}

// packBufferBytes fits most rows, so packing needs no heap buffer.
const packBufferBytes = 512

func (t *packedTable[T]) first(index int, s Span[packed.Row[T]]) *T {
	return t.unpacked(t.packed.first(index, s))
}

func (t *packedTable[T]) unpacked(row *packed.Row[T]) *T {
	if row == nil {
		return nil
	}
	return t.unpack(row)
}

func (t *packedTable[T]) rows(index int, s Span[packed.Row[T]]) func(yield func(*T) bool) {
	return func(yield func(*T) bool) {
		t.packed.by[index].Walk(s, func(row *packed.Row[T]) bool { return yield(t.unpack(row)) })
	}
}

func (t *packedTable[T]) all() func(yield func(*T) bool) { return t.rows(byID, nil) }

func (t *packedTable[T]) len() int { return t.packed.len() }

func (t *packedTable[T]) put(batch uint64, row *T) *T {
	return t.unpacked(t.packed.put(batch, t.pack(row)))
}

func (t *packedTable[T]) remove(batch uint64, row *T) *T {
	return t.unpacked(t.packed.remove(batch, t.pack(row)))
}

// byNodeAndID orders rows whose first two keys are node and ID.
func byNodeAndID[T any](a, b *packed.Row[T]) int {
	inA, inB := a.Read(), b.Read()
	if c := CompareFold(inA.Text(), inB.Text()); c != 0 {
		return c
	}
	return strings.Compare(inA.Text(), inB.Text())
}
