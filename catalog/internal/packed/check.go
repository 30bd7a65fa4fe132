package packed

import "muster/catalog"

// Keys of a packed check.
const (
	CheckNode = iota
	CheckID
	CheckOwner
)

// PackCheck leaves the definition unpacked. Few checks have one, and their observers read it constantly.
func PackCheck(c *catalog.Check) *Row[catalog.Check] {
	var buf [packBufferBytes]byte
	w := NewWriter(buf[:])
	for _, text := range [...]string{c.Node, c.ID, c.ServiceID, c.ServiceName, string(c.Status), string(c.Condition)} {
		w.Text(text)
	}
	for _, text := range [...]string{string(c.LateCause), c.Type, c.Interval, c.Timeout, c.Notes} {
		w.Text(text)
	}
	w.Prose(c.Name)
	w.Prose(c.Output)
	w.Texts(c.ServiceTags)
	w.Uint(c.ModifyIndex)
	w.Uint(c.ModifyIndex - c.CreateIndex)
	w.Uint(c.DefinedIndex)
	if c.Definition == nil {
		return Pack[catalog.Check](&w, nil)
	}
	return Pack[catalog.Check](&w, c.Definition)
}

// UnpackCheck returns the check in a row.
func UnpackCheck(row *Row[catalog.Check]) *catalog.Check {
	r := row.Read()
	c := &catalog.Check{
		Node: r.Text(), ID: r.Text(), ServiceID: r.Text(), ServiceName: r.Text(), Status: catalog.Status(r.Text()),
		Condition: catalog.Condition(r.Text()), LateCause: catalog.LateCause(r.Text()),
		Type: r.Text(), Interval: r.Text(), Timeout: r.Text(), Notes: r.Text(),
		Name: r.Prose(), Output: r.Prose(), ServiceTags: r.Texts(),
	}
	c.ModifyIndex = r.Uint()
	c.CreateIndex = c.ModifyIndex - r.Uint()
	c.DefinedIndex = r.Uint()
	c.Definition, _ = row.Extra().(*catalog.CheckDefinition)
	return c
}

// CheckModified returns a check's ModifyIndex. It allocates nothing.
func CheckModified(row *Row[catalog.Check]) uint64 {
	r := row.Read()
	r.SkipTexts(11)      // Node to Notes
	r.SkipTexts(r.Int()) // Name
	r.SkipTexts(r.Int()) // Output
	r.SkipTexts(r.Int()) // ServiceTags
	return r.Uint()
}

// CheckStatus returns a check's status. It allocates nothing.
func CheckStatus(row *Row[catalog.Check]) catalog.Status {
	r := row.Read()
	r.SkipTexts(4) // Node to ServiceName
	return catalog.Status(r.Text())
}

// IsPlainlyPassing reports whether a check passes, and has no ID or condition that means more. It reads only the
// start of the row.
func IsPlainlyPassing(row *Row[catalog.Check]) bool {
	r := row.Read()
	r.SkipText() // Node
	c := catalog.Check{ID: r.Text()}
	r.SkipTexts(2) // ServiceID, ServiceName
	c.Status = catalog.Status(r.Text())
	c.Condition = catalog.Condition(r.Text())

	return c.Status == catalog.Passing && c.Condition == "" && c.Origin() == catalog.FromRegistration
}

// UnpackHealth sets the fields of a check that [health.Of] reads, and its notes. For most checks it allocates nothing.
func UnpackHealth(row *Row[catalog.Check], c *catalog.Check) {
	r := row.Read()
	r.SkipText() // Node
	c.ID, c.ServiceID = r.Text(), r.Text()
	r.SkipText() // ServiceName
	c.Status = catalog.Status(r.Text())
	c.Condition = catalog.Condition(r.Text())
	c.LateCause = catalog.LateCause(r.Text())
	r.SkipTexts(3) // Type, Interval, Timeout
	c.Notes, c.Output = r.Text(), ""
	if c.ID == catalog.SerfHealth {
		r.SkipTexts(r.Int()) // Name
		c.Output = r.Prose() // older releases state the condition in it
	}
}
