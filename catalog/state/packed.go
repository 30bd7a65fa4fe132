package state

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/internal/btree"
	"muster/catalog/internal/packed"
	"muster/catalog/internal/rowjson"
)

type nodeRow = packed.Row[catalog.Node]

// Keys of a packed node.
const (
	nodeName = iota
	nodeID
	nodeAddress
	nodeIPv4 // tagged addresses
	nodeIPv6
	nodeObserves // see [catalog.MetaObserves]
)

func packNode(n *catalog.Node) *nodeRow {
	var buf [packBufferBytes]byte
	w := packed.NewWriter(buf[:])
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
	return packed.Pack[catalog.Node](&w, nil)
}

func unpackNode(row *nodeRow) *catalog.Node {
	r := row.Read()
	n := &catalog.Node{Name: r.Text(), ID: r.Text(), Address: r.Text()}
	for range nodeObserves - nodeAddress {
		r.SkipText()
	}
	n.Datacenter, n.TaggedAddresses, n.Meta, n.Locality = r.Text(), r.Map(), r.Map(), unpackLocality(&r)
	n.ModifyIndex = r.Uint()
	n.CreateIndex = n.ModifyIndex - r.Uint()
	return n
}

func packLocality(w *packed.Writer, l *catalog.Locality) {
	if l == nil {
		w.Int(0)
		return
	}
	w.Int(1)
	w.Text(l.Region)
	w.Text(l.Zone)
}

func unpackLocality(r *packed.Reader) *catalog.Locality {
	if r.Int() == 0 {
		return nil
	}
	return &catalog.Locality{Region: r.Text(), Zone: r.Text()}
}

func nodeKey(key int) func(*nodeRow) string { return func(n *nodeRow) string { return n.Key(key) } }

// Indexes of nodes.
const (
	nodesByUUID    = 1
	nodesByAddress = 2
	nodesObserving = 3
	nodesByIPv4    = 4 // tagged addresses
	nodesByIPv6    = 5
)

func nodesTable() descriptor {
	byName := func(a, b *nodeRow) int { return catalog.CompareFold(a.Key(nodeName), b.Key(nodeName)) }
	address := nodeKey(nodeAddress)
	return &packedDescriptor[catalog.Node]{
		rowType: rowType[catalog.Node]{
			kind: recordNode, name: "nodes", copied: true,
			codec: fastCodec(rowjson.WriteNode, rowjson.ReadNode),
			size:  sizeAsService[catalog.Node],
			watches: func(n *catalog.Node, touch func(watchKey)) {
				touch(watchAnyRow())
				touch(watchNode(n.Name))
				if a := addressOf(n.Address); a.IsValid() {
					touch(watchNodesAt(a))
				}
				for _, tag := range [...]string{catalog.TaggedLANIPv4, catalog.TaggedLANIPv6} {
					if a := extraAddress(n.Address, n.TaggedAddresses[tag]); a.IsValid() {
						touch(watchNodesAt(a))
					}
				}
			},
			beforeWrite: beforeNodeWrite,
			writes:      func(w *Writes) *[]Write[catalog.Node] { return &w.Nodes },
		},
		field: func(t *tables) *packedTable[catalog.Node] { return &t.nodes },
		pack:  packNode, unpack: unpackNode,
		indexes: []index[nodeRow]{
			{order: byName},
			{
				order: func(a, b *nodeRow) int {
					return cmp.Or(catalog.CompareFold(a.Key(nodeID), b.Key(nodeID)), byName(a, b))
				},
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
		},
	}
}

type instanceRow = packed.Row[catalog.Instance]

// Keys of a packed instance.
const (
	instanceNode = iota
	instanceID
	instanceName
	instanceAddress
	instanceIPv4 // tagged addresses
	instanceIPv6
)

// instanceExtra holds the rare fields of an instance, which stay unpacked.
type instanceExtra struct {
	mesh     *catalog.Mesh
	tagRules []catalog.TagRule
}

func packInstance(i *catalog.Instance) *instanceRow {
	var buf [packBufferBytes]byte
	w := packed.NewWriter(buf[:])
	for _, key := range [...]string{
		i.Node, i.ID, i.Name, i.Address, i.TaggedAddresses[catalog.TaggedLANIPv4].Address, i.TaggedAddresses[catalog.TaggedLANIPv6].Address,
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
	if i.Mesh == nil && len(i.TagRules) == 0 {
		return packed.Pack[catalog.Instance](&w, nil)
	}
	return packed.Pack[catalog.Instance](&w, &instanceExtra{i.Mesh, i.TagRules})
}

func unpackInstance(row *instanceRow) *catalog.Instance {
	r := row.Read()
	i := &catalog.Instance{Node: r.Text(), ID: r.Text(), Name: r.Text(), Address: r.Text(), Weights: catalog.DefaultWeights}
	for range instanceIPv6 - instanceAddress {
		r.SkipText()
	}
	i.ModifyIndex, i.Tags = r.Uint(), r.Texts()
	i.CreateIndex = i.ModifyIndex - r.Uint()
	i.Port, i.Meta, i.Locality = r.Int(), r.Map(), unpackLocality(&r)
	if has := r.Int(); has != 0 {
		unpackOptional(i, &r, has)
	}
	if extra, has := row.Extra().(*instanceExtra); has {
		i.Mesh, i.TagRules = extra.mesh, extra.tagRules
	}
	return i
}

func tagRulesOf(row *instanceRow) []catalog.TagRule {
	if extra, has := row.Extra().(*instanceExtra); has {
		return extra.tagRules
	}
	return nil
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

// isGuarded reports whether an instance has a guard. It allocates nothing.
func isGuarded(row *instanceRow) bool {
	r := afterKeys(row)
	r.Uint()                 // ModifyIndex
	r.SkipTexts(r.Int())     // Tags
	r.Uint()                 // CreateIndex
	r.Int()                  // Port
	r.SkipTexts(2 * r.Int()) // Meta
	r.SkipTexts(2 * r.Int()) // Locality
	return r.Int()&withGuard != 0
}

func instanceKey(key int) func(*instanceRow) string {
	return func(i *instanceRow) string { return i.Key(key) }
}

// Indexes of instances.
const (
	instancesByService    = 1
	instancesByAddress    = 2
	instancesByIPv4       = 3 // tagged addresses
	instancesByIPv6       = 4
	instancesWithTagRules = 5 // in the primary order
)

func instancesTable() descriptor {
	place := byNodeAndID[catalog.Instance]
	address := instanceKey(instanceAddress)
	return &packedDescriptor[catalog.Instance]{
		rowType: rowType[catalog.Instance]{
			kind: recordInstance, name: "services", copied: true,
			codec:      fastCodec(rowjson.WriteInstance, rowjson.ReadInstance),
			hashLevel5: hashLimitAndRules,
			size:       sizeOfInstance,
			watches: func(i *catalog.Instance, touch func(watchKey)) {
				touch(watchAnyRow())
				touch(watchAnyInstance())
				if a := addressOf(i.Address); a.IsValid() {
					touch(watchInstancesAt(a))
				}
				for _, tag := range [...]string{catalog.TaggedLANIPv4, catalog.TaggedLANIPv6} {
					if a := extraAddress(i.Address, i.TaggedAddresses[tag].Address); a.IsValid() {
						touch(watchInstancesAt(a))
					}
				}
			},
			beforeWrite: beforeInstanceWrite,
			writes:      func(w *Writes) *[]Write[catalog.Instance] { return &w.Instances },
		},
		field: func(t *tables) *packedTable[catalog.Instance] { return &t.instances },
		pack:  packInstance, unpack: unpackInstance,
		indexes: []index[instanceRow]{
			{order: place},
			{
				order: func(a, b *instanceRow) int {
					if c := catalog.CompareFold(a.Key(instanceName), b.Key(instanceName)); c != 0 {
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
			{order: place, includes: func(i *instanceRow) bool { return tagRulesOf(i) != nil }},
		},
	}
}

// Bits for the optional fields that few instances have.
const (
	withOverride = 1 << iota
	withWeights
	withPorts
	withTaggedAddresses
	withDNS
	withTTL
	withGuard
)

// optionalFields returns the bits of the optional fields that are set.
func optionalFields(i *catalog.Instance) int {
	has := 0
	for _, part := range [...]struct {
		bit int
		is  bool
	}{
		{withOverride, i.EnableTagOverride}, {withWeights, i.Weights != catalog.DefaultWeights}, {withPorts, len(i.Ports) > 0},
		{withTaggedAddresses, len(i.TaggedAddresses) > 0}, {withDNS, i.DNS != nil}, {withTTL, i.DNS != nil && i.DNS.TTL != nil},
		{withGuard, i.Guard != nil},
	} {
		if part.is {
			has |= part.bit
		}
	}
	return has
}

func packOptional(i *catalog.Instance, w *packed.Writer) {
	has := optionalFields(i)
	w.Int(has)
	if has&withWeights != 0 {
		w.Int(i.Weights.Passing)
		w.Int(i.Weights.Warning)
	}
	if has&withPorts != 0 {
		w.Int(len(i.Ports))
		for _, p := range i.Ports {
			w.Text(p.Name)
			w.Int(p.Port)
			w.Bool(p.Default)
		}
	}
	if has&withTaggedAddresses != 0 {
		w.Int(len(i.TaggedAddresses))
		for _, tag := range slices.Sorted(maps.Keys(i.TaggedAddresses)) {
			a := i.TaggedAddresses[tag]
			w.Text(tag)
			w.Text(a.Address)
			w.Int(a.Port)
		}
	}
	if has&withDNS != 0 {
		w.Int(i.DNS.Priority)
		w.Texts(i.DNS.ALPN)
		w.Int(i.DNS.AddressLimit)
	}
	if has&withTTL != 0 {
		w.Int(int(*i.DNS.TTL))
	}
	if g := i.Guard; g != nil {
		w.Text(string(g.WhenAllCritical))
		w.Int(g.BrakePercent)
		w.Int(int(g.BrakeWindow))
		w.Int(int(g.SlowStart))
	}
}

func unpackOptional(i *catalog.Instance, r *packed.Reader, has int) {
	i.EnableTagOverride = has&withOverride != 0
	if has&withWeights != 0 {
		i.Weights = catalog.Weights{Passing: r.Int(), Warning: r.Int()}
	}
	if has&withPorts != 0 {
		i.Ports = make([]catalog.ServicePort, r.Int())
		for k := range i.Ports {
			i.Ports[k] = catalog.ServicePort{Name: r.Text(), Port: r.Int(), Default: r.Bool()}
		}
	}
	if has&withTaggedAddresses != 0 {
		n := r.Int()
		i.TaggedAddresses = make(map[string]catalog.ServiceAddress, n)
		for range n {
			tag := r.Text()
			i.TaggedAddresses[tag] = catalog.ServiceAddress{Address: r.Text(), Port: r.Int()}
		}
	}
	if has&withDNS != 0 {
		i.DNS = &catalog.InstanceDNS{Priority: r.Int(), ALPN: r.Texts(), AddressLimit: r.Int()}
	}
	if has&withTTL != 0 {
		ttl := time.Duration(r.Int())
		i.DNS.TTL = &ttl
	}
	if has&withGuard != 0 {
		i.Guard = &catalog.Guard{
			WhenAllCritical: catalog.AllCritical(r.Text()), BrakePercent: r.Int(), BrakeWindow: time.Duration(r.Int()), SlowStart: time.Duration(r.Int()),
		}
	}
}

type checkRow = packed.Row[catalog.Check]

// Keys of a packed check.
const (
	checkNode = iota
	checkID
	checkOwner
)

// packCheck leaves the definition unpacked. Few checks have one, and their observers read it constantly.
func packCheck(c *catalog.Check) *checkRow {
	var buf [packBufferBytes]byte
	w := packed.NewWriter(buf[:])
	for _, text := range [...]string{c.Node, c.ID, c.ServiceID, c.ServiceName, string(c.Status), c.Type, c.Interval, c.Timeout, c.Notes} {
		w.Text(text)
	}
	w.Prose(c.Name)
	w.Prose(c.Output)
	w.Text(string(c.Condition))
	w.Texts(c.ServiceTags)
	w.Uint(c.ModifyIndex)
	w.Uint(c.ModifyIndex - c.CreateIndex)
	w.Uint(c.DefinedIndex)
	if c.Definition == nil {
		return packed.Pack[catalog.Check](&w, nil)
	}
	return packed.Pack[catalog.Check](&w, c.Definition)
}

func unpackCheck(row *checkRow) *catalog.Check {
	r := row.Read()
	c := &catalog.Check{
		Node: r.Text(), ID: r.Text(), ServiceID: r.Text(), ServiceName: r.Text(), Status: catalog.Status(r.Text()),
		Type: r.Text(), Interval: r.Text(), Timeout: r.Text(), Notes: r.Text(), Name: r.Prose(), Output: r.Prose(),
		Condition: catalog.Condition(r.Text()), ServiceTags: r.Texts(),
	}
	c.ModifyIndex = r.Uint()
	c.CreateIndex = c.ModifyIndex - r.Uint()
	c.DefinedIndex = r.Uint()
	c.Definition, _ = row.Extra().(*catalog.CheckDefinition)
	return c
}

// isPlainlyPassing reports whether a check passes, and has no ID that means more. It reads only the start of the row.
func isPlainlyPassing(row *checkRow) bool {
	r := row.Read()
	r.SkipText() // Node
	c := catalog.Check{ID: r.Text()}
	r.SkipTexts(2) // ServiceID, ServiceName
	return catalog.Status(r.Text()) == catalog.Passing && c.Origin() == catalog.FromRegistration
}

// unpackHealth sets the fields of a check that [health.Of] reads, and its notes. For most checks it allocates nothing.
func unpackHealth(row *checkRow, c *catalog.Check) {
	r := row.Read()
	r.SkipText() // Node
	c.ID, c.ServiceID = r.Text(), r.Text()
	r.SkipText() // ServiceName
	c.Status = catalog.Status(r.Text())
	r.SkipTexts(3) // Type, Interval, Timeout
	c.Notes, c.Output = r.Text(), ""
	r.SkipTexts(r.Int()) // Name
	if c.ID == catalog.SerfHealth {
		c.Output = r.Prose() // older releases state the condition in it
	} else {
		r.SkipTexts(r.Int())
	}
	c.Condition = catalog.Condition(r.Text())
}

// Indexes of checks.
const (
	checksByOwner  = 1
	checksObserved = 2
)

func checksTable() descriptor {
	return &packedDescriptor[catalog.Check]{
		rowType: rowType[catalog.Check]{
			kind: recordCheck, name: "checks", copied: true,
			codec: fastCodec(rowjson.WriteCheck, rowjson.ReadCheck),
			size:  sizeAsService[catalog.Check],
			watches: func(c *catalog.Check, touch func(watchKey)) {
				touch(watchAnyRow())
				touch(watchChecksOf(c.Node, c.ServiceID))
			},
			beforeWrite: beforeCheckWrite,
			writes:      func(w *Writes) *[]Write[catalog.Check] { return &w.Checks },
		},
		field: func(t *tables) *packedTable[catalog.Check] { return &t.checks },
		pack:  packCheck, unpack: unpackCheck,
		indexes: []index[checkRow]{
			{order: byNodeAndID[catalog.Check]},
			{order: func(a, b *checkRow) int {
				inA, inB := a.Read(), b.Read()
				if c := catalog.CompareFold(inA.Text(), inB.Text()); c != 0 {
					return c
				}
				idA, idB := inA.Text(), inB.Text()
				if c := strings.Compare(inA.Text(), inB.Text()); c != 0 {
					return c
				}
				return strings.Compare(idA, idB)
			}},
			{order: byNodeAndID[catalog.Check], includes: func(c *checkRow) bool { return c.Extra() != nil }},
		},
	}
}

// taggedIndex indexes rows whose tagged address differs from their main address. Few rows do, so it stays small.
func taggedIndex[T any](place btree.Order[T], own, tagged func(*T) string) index[T] {
	return index[T]{
		order:    func(a, b *T) int { return cmp.Or(compareAddresses(tagged(a), tagged(b)), place(a, b)) },
		includes: func(r *T) bool { return extraAddress(own(r), tagged(r)).IsValid() },
		address:  tagged,
	}
}

// extraAddress returns the tagged address if it differs from the row's main address.
func extraAddress(own, tagged string) netip.Addr {
	if tagged == "" || tagged == own {
		return netip.Addr{}
	}
	if a := addressOf(tagged); a != addressOf(own) {
		return a
	}
	return netip.Addr{}
}

// taggedAt selects the rows with a tagged address.
func taggedAt[T any](a netip.Addr, tagged func(*T) string) btree.Span[T] {
	a = canonicalAddr(a)
	return func(r *T) int { return addressOf(tagged(r)).Compare(a) }
}

// byFamily returns v4 or v6, by the family of a.
func byFamily(a netip.Addr, v4, v6 int) int {
	if a.Unmap().Is4() {
		return v4
	}
	return v6
}
