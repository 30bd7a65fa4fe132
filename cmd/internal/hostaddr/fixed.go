package hostaddr

import (
	"net/netip"
	"slices"
)

// Fixed is a [Host] that is given as data. The zero value has no network.
type Fixed struct {
	List Addrs
	// Gateway is the link of the default route. If it is empty, the host reaches only its own subnets.
	Gateway string
	Names   map[string][]netip.Addr
}

// Addrs implements [Host].
func (f Fixed) Addrs() (Addrs, error) { return f.List, nil }

// Source implements [Host]. Of several addresses that fit, the first one wins.
func (f Fixed) Source(to netip.Addr) netip.Addr {
	routes := []func(Addr) bool{
		func(a Addr) bool { return a.IP() == to },
		func(a Addr) bool { return a.Prefix.Contains(to) },
		func(a Addr) bool { return f.Gateway != "" && a.Link == f.Gateway && a.IP().Is4() == to.Is4() },
	}
	for _, leads := range routes {
		if i := slices.IndexFunc(f.List, leads); i >= 0 {
			return f.List[i].IP()
		}
	}
	return netip.Addr{}
}

// Lookup implements [Host].
func (f Fixed) Lookup(name string) []netip.Addr { return f.Names[name] }
