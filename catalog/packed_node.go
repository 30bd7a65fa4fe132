package catalog

import (
	"cmp"
	"strconv"

	"muster/catalog/internal/packed"
)

type nodeRow = packed.Row[Node]

// Keys of a packed node.
const (
	nodeName = iota
	nodeID
	nodeAddress
	nodeIPv4 // tagged addresses
	nodeIPv6
	nodeObserves // see [catalog.MetaObserves]
)

func packNode(n *Node) *nodeRow {
	var buf [packBufferBytes]byte
	w := packed.NewWriter(buf[:])
	for _, key := range [...]string{
		n.Name, n.ID, n.Address, n.TaggedAddresses[TaggedLANIPv4], n.TaggedAddresses[TaggedLANIPv6], n.Meta[MetaObserves],
	} {
		w.Text(key)
	}
	w.Text(n.Datacenter)
	w.Map(n.TaggedAddresses)
	w.Map(n.Meta)
	packLocality(&w, n.Locality)
	w.Uint(n.ModifyIndex)
	w.Uint(n.ModifyIndex - n.CreateIndex)
	return packed.Pack[Node](&w, nil)
}

func unpackNode(row *nodeRow) *Node {
	r := row.Read()
	n := &Node{Name: r.Text(), ID: r.Text(), Address: r.Text()}
	for range nodeObserves - nodeAddress {
		r.SkipText()
	}
	n.Datacenter, n.TaggedAddresses, n.Meta, n.Locality = r.Text(), r.Map(), r.Map(), unpackLocality(&r)
	n.ModifyIndex = r.Uint()
	n.CreateIndex = n.ModifyIndex - r.Uint()
	return n
}

func packLocality(w *packed.Writer, l *Locality) {
	if l == nil {
		w.Int(0)
		return
	}
	w.Int(1)
	w.Text(l.Region)
	w.Text(l.Zone)
}

func unpackLocality(r *packed.Reader) *Locality {
	if r.Int() == 0 {
		return nil
	}
	return &Locality{Region: r.Text(), Zone: r.Text()}
}

func nodeKey(key int) func(*nodeRow) string { return func(n *nodeRow) string { return n.Key(key) } }

func nodesPacking() *packing[Node] {
	return &packing[Node]{pack: packNode, unpack: unpackNode,
		beforeWrite: beforeNodeWrite,
		watches: func(n *Node, touch func(watchKey)) {
			touch(watchAnyRow())
			touch(watchNode(n.Name))
			if a := addressOf(n.Address); a.IsValid() {
				touch(watchNodesAt(a))
			}
			for _, tag := range [...]string{TaggedLANIPv4, TaggedLANIPv6} {
				if a := extraAddress(n.Address, n.TaggedAddresses[tag]); a.IsValid() {
					touch(watchNodesAt(a))
				}
			}
		},
	}
}

func nodesLayout() *layout[nodeRow] {
	byName := func(a, b *nodeRow) int { return CompareFold(a.Key(nodeName), b.Key(nodeName)) }
	address := nodeKey(nodeAddress)
	return &layout[nodeRow]{indexes: []index[nodeRow]{
		{order: byName},
		{
			order:    func(a, b *nodeRow) int { return cmp.Or(CompareFold(a.Key(nodeID), b.Key(nodeID)), byName(a, b)) },
			includes: func(n *nodeRow) bool { return n.Key(nodeID) != "" },
		},
		{
			order:    func(a, b *nodeRow) int { return cmp.Or(compareAddresses(address(a), address(b)), byName(a, b)) },
			includes: func(n *nodeRow) bool { return addressOf(address(n)).IsValid() },
			address:  address,
		},
		{order: byName, includes: func(n *nodeRow) bool { limit, err := strconv.Atoi(n.Key(nodeObserves)); return err == nil && limit > 0 }},
		taggedIndex(byName, address, nodeKey(nodeIPv4)),
		taggedIndex(byName, address, nodeKey(nodeIPv6)),
	}}
}
