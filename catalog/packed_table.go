package catalog

import (
	"strings"

	"muster/catalog/internal/packed"
)

// packedTable stores its rows packed, because there are many. It takes and returns unpacked rows, and each read returns
// a new one.
type packedTable[T any] struct {
	kept table[packed.Row[T]]
	*packing[T]
}

// packing describes how rows are packed and what a write triggers. It is immutable.
type packing[T any] struct {
	pack    func(*T) *packed.Row[T]
	unpack  func(*packed.Row[T]) *T
	watches func(row *T, touch func(watchKey)) // as in [layout]
	zoned   func(t *tx, row *T, gone bool)
}

func (p *packing[T]) effects() (func(*T, func(watchKey)), func(*tx, *T, bool)) {
	return p.watches, p.zoned
}

// packBufferBytes fits most rows, so packing needs no heap buffer.
const packedRoom = 512

func (t *packedTable[T]) first(index int, s span[packed.Row[T]]) *T {
	return t.whole(t.kept.first(index, s))
}

func (t *packedTable[T]) whole(row *packed.Row[T]) *T {
	if row == nil {
		return nil
	}
	return t.unpack(row)
}

func (t *packedTable[T]) rows(index int, s span[packed.Row[T]]) func(yield func(*T) bool) {
	return func(yield func(*T) bool) {
		t.kept.by[index].walk(s, func(row *packed.Row[T]) bool { return yield(t.unpack(row)) })
	}
}

func (t *packedTable[T]) all() func(yield func(*T) bool) { return t.rows(byID, nil) }

func (t *packedTable[T]) len() int { return t.kept.len() }

func (t *packedTable[T]) put(batch uint64, row *T) *T {
	return t.whole(t.kept.put(batch, t.pack(row)))
}

func (t *packedTable[T]) remove(batch uint64, row *T) *T {
	return t.whole(t.kept.remove(batch, t.pack(row)))
}

// byNodeAndID orders rows whose first two keys are node and ID.
func byNodeAndID[T any](a, b *packed.Row[T]) int {
	inA, inB := a.Read(), b.Read()
	if c := compareFold(inA.Text(), inB.Text()); c != 0 {
		return c
	}
	return strings.Compare(inA.Text(), inB.Text())
}
