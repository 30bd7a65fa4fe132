package catalog

import (
	"maps"
	"slices"
	"time"

	"muster/catalog/internal/packed"
)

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
func optionalFields(i *Instance) int {
	has := 0
	for _, part := range [...]struct {
		bit int
		is  bool
	}{
		{withOverride, i.EnableTagOverride}, {withWeights, i.Weights != DefaultWeights}, {withPorts, len(i.Ports) > 0},
		{withTaggedAddresses, len(i.TaggedAddresses) > 0}, {withDNS, i.DNS != nil}, {withTTL, i.DNS != nil && i.DNS.TTL != nil},
		{withGuard, i.Guard != nil},
	} {
		if part.is {
			has |= part.bit
		}
	}
	return has
}

func packOptional(i *Instance, w *packed.Writer) {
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

func unpackOptional(i *Instance, r *packed.Reader, has int) {
	i.EnableTagOverride = has&withOverride != 0
	if has&withWeights != 0 {
		i.Weights = Weights{Passing: r.Int(), Warning: r.Int()}
	}
	if has&withPorts != 0 {
		i.Ports = make([]ServicePort, r.Int())
		for k := range i.Ports {
			i.Ports[k] = ServicePort{Name: r.Text(), Port: r.Int(), Default: r.Bool()}
		}
	}
	if has&withTaggedAddresses != 0 {
		n := r.Int()
		i.TaggedAddresses = make(map[string]ServiceAddress, n)
		for range n {
			tag := r.Text()
			i.TaggedAddresses[tag] = ServiceAddress{Address: r.Text(), Port: r.Int()}
		}
	}
	if has&withDNS != 0 {
		i.DNS = &InstanceDNS{Priority: r.Int(), ALPN: r.Texts()}
	}
	if has&withTTL != 0 {
		ttl := time.Duration(r.Int())
		i.DNS.TTL = &ttl
	}
	if has&withGuard != 0 {
		i.Guard = &Guard{
			WhenAllCritical: AllCritical(r.Text()), BrakePercent: r.Int(), BrakeWindow: time.Duration(r.Int()), SlowStart: time.Duration(r.Int()),
		}
	}
}
