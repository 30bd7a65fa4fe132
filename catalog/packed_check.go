package catalog

import (
	"strings"

	"muster/catalog/internal/packed"
)

type checkRow = packed.Row[Check]

// Keys of a packed check.
const (
	checkNode = iota
	checkID
	checkOwner
)

// packCheck leaves the definition unpacked. Few checks have one, and their observers read it constantly.
func packCheck(c *Check) *checkRow {
	var buf [packBufferBytes]byte
	w := packed.NewWriter(buf[:])
	for _, text := range [...]string{c.Node, c.ID, c.ServiceID, c.ServiceName, string(c.Status), c.Type, c.Interval, c.Timeout, c.Notes} {
		w.Text(text)
	}
	w.Prose(c.Name)
	w.Prose(c.Output)
	w.Texts(c.ServiceTags)
	w.Uint(c.ModifyIndex)
	w.Uint(c.ModifyIndex - c.CreateIndex)
	w.Uint(c.DefinedIndex)
	if c.Definition == nil {
		return packed.Pack[Check](&w, nil)
	}
	return packed.Pack[Check](&w, c.Definition)
}

func unpackCheck(row *checkRow) *Check {
	r := row.Read()
	c := &Check{
		Node: r.Text(), ID: r.Text(), ServiceID: r.Text(), ServiceName: r.Text(), Status: Status(r.Text()),
		Type: r.Text(), Interval: r.Text(), Timeout: r.Text(), Notes: r.Text(), Name: r.Prose(), Output: r.Prose(), ServiceTags: r.Texts(),
	}
	c.ModifyIndex = r.Uint()
	c.CreateIndex = c.ModifyIndex - r.Uint()
	c.DefinedIndex = r.Uint()
	c.Definition, _ = row.Extra().(*CheckDefinition)
	return c
}

func checksPacking() *packing[Check] {
	return &packing[Check]{pack: packCheck, unpack: unpackCheck,
		watches:     func(c *Check, touch func(watchKey)) { touch(watchAnyRow()); touch(watchChecksOf(c.Node, c.ServiceID)) },
		beforeWrite: beforeCheckWrite,
	}
}

func checksLayout() *layout[checkRow] {
	return &layout[checkRow]{indexes: []index[checkRow]{
		{order: byNodeAndID[Check]},
		{order: func(a, b *checkRow) int {
			inA, inB := a.Read(), b.Read()
			if c := CompareFold(inA.Text(), inB.Text()); c != 0 {
				return c
			}
			idA, idB := inA.Text(), inB.Text()
			if c := strings.Compare(inA.Text(), inB.Text()); c != 0 {
				return c
			}
			return strings.Compare(idA, idB)
		}},
		{order: byNodeAndID[Check], includes: func(c *checkRow) bool { return c.Extra() != nil }},
	}}
}
