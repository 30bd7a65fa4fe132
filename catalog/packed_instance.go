package catalog

import (
	"cmp"

	"muster/catalog/internal/packed"
)

type instanceRow = packed.Row[Instance]

// Keys of a packed instance.
const (
	instanceNode = iota
	instanceID
	instanceName
	instanceAddress
	instanceIPv4 // tagged addresses
	instanceIPv6
)

// packInstance leaves the mesh settings unpacked.
func packInstance(i *Instance) *instanceRow {
	var buf [packBufferBytes]byte
	w := packed.NewWriter(buf[:])
	for _, key := range [...]string{
		i.Node, i.ID, i.Name, i.Address, i.TaggedAddresses[TaggedLANIPv4].Address, i.TaggedAddresses[TaggedLANIPv6].Address,
	} {
		w.Text(key)
	}
	w.Uint(i.ModifyIndex)
	w.Texts(i.Tags)
	w.Uint(i.ModifyIndex - i.CreateIndex)
	w.Int(i.Port)
	w.Map(i.Meta)
	packLocality(&w, i.Locality)
	packOptional(i, &w)
	if i.Mesh == nil {
		return packed.Pack[Instance](&w, nil)
	}
	return packed.Pack[Instance](&w, i.Mesh)
}

func unpackInstance(row *instanceRow) *Instance {
	r := row.Read()
	i := &Instance{Node: r.Text(), ID: r.Text(), Name: r.Text(), Address: r.Text(), Weights: DefaultWeights}
	for range instanceIPv6 - instanceAddress {
		r.SkipText()
	}
	i.ModifyIndex, i.Tags = r.Uint(), r.Texts()
	i.CreateIndex = i.ModifyIndex - r.Uint()
	i.Port, i.Meta, i.Locality = r.Int(), r.Map(), unpackLocality(&r)
	if has := r.Int(); has != 0 {
		unpackOptional(i, &r, has)
	}
	i.Mesh, _ = row.Extra().(*Mesh)
	return i
}

// afterKeys returns a reader positioned after an instance's keys.
func afterKeys(row *instanceRow) packed.Reader {
	r := row.Read()
	for range instanceIPv6 + 1 {
		r.SkipText()
	}
	return r
}

func instanceModified(row *instanceRow) uint64 {
	r := afterKeys(row)
	return r.Uint()
}

func tagsOf(row *instanceRow) []string {
	r := afterKeys(row)
	r.Uint()
	return r.Texts()
}

func instanceKey(key int) func(*instanceRow) string {
	return func(i *instanceRow) string { return i.Key(key) }
}

func instancesPacking() *packing[Instance] {
	return &packing[Instance]{pack: packInstance, unpack: unpackInstance,
		beforeWrite: beforeInstanceWrite,
		watches: func(i *Instance, touch func(watchKey)) {
			touch(watchAnyRow())
			touch(watchAnyInstance())
			if a := addressOf(i.Address); a.IsValid() {
				touch(watchInstancesAt(a))
			}
			for _, tag := range [...]string{TaggedLANIPv4, TaggedLANIPv6} {
				if a := extraAddress(i.Address, i.TaggedAddresses[tag].Address); a.IsValid() {
					touch(watchInstancesAt(a))
				}
			}
		},
	}
}

func instancesLayout() *layout[instanceRow] {
	place := byNodeAndID[Instance]
	address := instanceKey(instanceAddress)
	return &layout[instanceRow]{indexes: []index[instanceRow]{
		{order: place},
		{
			order: func(a, b *instanceRow) int {
				if c := CompareFold(a.Key(instanceName), b.Key(instanceName)); c != 0 {
					return c
				}
				return place(a, b)
			},
			text: instanceKey(instanceName),
		},
		{
			order:    func(a, b *instanceRow) int { return cmp.Or(compareAddresses(address(a), address(b)), place(a, b)) },
			includes: func(i *instanceRow) bool { return addressOf(address(i)).IsValid() },
			address:  address,
		},
		taggedIndex(place, address, instanceKey(instanceIPv4)),
		taggedIndex(place, address, instanceKey(instanceIPv6)),
	}}
}
