package packed

import (
	"maps"
	"slices"
	"time"

	"muster/catalog"
)

// Keys of a packed instance.
const (
	InstanceNode = iota
	InstanceID
	InstanceName
	InstanceAddress
	InstanceIPv4 // tagged addresses
	InstanceIPv6
)

// instanceExtra holds the rare fields of an instance, which stay unpacked.
type instanceExtra struct {
	mesh     *catalog.Mesh
	tagRules []catalog.TagRule
}

// PackInstance returns the row of an instance.
func PackInstance(i *catalog.Instance) *Row[catalog.Instance] {
	var buf [packBufferBytes]byte
	w := NewWriter(buf[:])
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
		return Pack[catalog.Instance](&w, nil)
	}
	return Pack[catalog.Instance](&w, &instanceExtra{i.Mesh, i.TagRules})
}

// UnpackInstance returns the instance in a row.
func UnpackInstance(row *Row[catalog.Instance]) *catalog.Instance {
	r := row.Read()
	i := &catalog.Instance{Node: r.Text(), ID: r.Text(), Name: r.Text(), Address: r.Text(), Weights: catalog.DefaultWeights}
	for range InstanceIPv6 - InstanceAddress {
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

// TagRulesOf returns an instance's tag rules.
func TagRulesOf(row *Row[catalog.Instance]) []catalog.TagRule {
	if extra, has := row.Extra().(*instanceExtra); has {
		return extra.tagRules
	}
	return nil
}

// afterKeys returns a reader positioned after an instance's keys.
func afterKeys(row *Row[catalog.Instance]) Reader {
	r := row.Read()
	for range InstanceIPv6 + 1 {
		r.SkipText()
	}
	return r
}

// InstanceModified returns an instance's ModifyIndex.
func InstanceModified(row *Row[catalog.Instance]) uint64 {
	r := afterKeys(row)
	return r.Uint()
}

// TagsOf returns an instance's tags.
func TagsOf(row *Row[catalog.Instance]) []string {
	r := afterKeys(row)
	r.Uint()
	return r.Texts()
}

// IsGuarded reports whether an instance has a guard. It allocates nothing.
func IsGuarded(row *Row[catalog.Instance]) bool {
	r := afterKeys(row)
	r.Uint()                 // ModifyIndex
	r.SkipTexts(r.Int())     // Tags
	r.Uint()                 // CreateIndex
	r.Int()                  // Port
	r.SkipTexts(2 * r.Int()) // Meta
	r.SkipTexts(2 * r.Int()) // Locality
	return r.Int()&withGuard != 0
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

func packOptional(i *catalog.Instance, w *Writer) {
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

func unpackOptional(i *catalog.Instance, r *Reader, has int) {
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
