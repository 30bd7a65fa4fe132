package packed

import "muster/catalog"

// Keys of a packed node.
const (
	NodeName = iota
	NodeID
	NodeAddress
	NodeIPv4 // tagged addresses
	NodeIPv6
	NodeObserves // see [catalog.MetaObserves]
)

// PackNode returns the row of a node.
func PackNode(n *catalog.Node) *Row[catalog.Node] {
	var buf [packBufferBytes]byte
	w := NewWriter(buf[:])
	for _, key := range [...]string{
		n.Name, n.ID, n.Address, n.TaggedAddresses[catalog.TaggedLANIPv4], n.TaggedAddresses[catalog.TaggedLANIPv6], n.Meta[catalog.MetaObserves],
	} {
		w.Text(key)
	}
	w.Text(n.Datacenter)
	w.Map(n.TaggedAddresses)
	w.Map(n.Meta)
	packLocality(&w, n.Locality)
	w.Uint(n.ModifyIndex)
	w.Uint(n.ModifyIndex - n.CreateIndex)
	return Pack[catalog.Node](&w, nil)
}

// UnpackNode returns the node in a row.
func UnpackNode(row *Row[catalog.Node]) *catalog.Node {
	r := row.Read()
	n := &catalog.Node{Name: r.Text(), ID: r.Text(), Address: r.Text()}
	for range NodeObserves - NodeAddress {
		r.SkipText()
	}
	n.Datacenter, n.TaggedAddresses, n.Meta, n.Locality = r.Text(), r.Map(), r.Map(), unpackLocality(&r)
	n.ModifyIndex = r.Uint()
	n.CreateIndex = n.ModifyIndex - r.Uint()
	return n
}

func packLocality(w *Writer, l *catalog.Locality) {
	if l == nil {
		w.Int(0)
		return
	}
	w.Int(1)
	w.Text(l.Region)
	w.Text(l.Zone)
}

func unpackLocality(r *Reader) *catalog.Locality {
	if r.Int() == 0 {
		return nil
	}
	return &catalog.Locality{Region: r.Text(), Zone: r.Text()}
}
