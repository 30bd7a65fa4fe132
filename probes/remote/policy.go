package remote

import (
	"fmt"
	"net/netip"
	"slices"

	"muster/catalog"
)

// Policy is where an agent may probe on behalf of others: anywhere but where it
// would find what is its own, save for the networks that its operator names.
type Policy struct{ Networks []netip.Prefix }

// Allow returns why an address must not be probed, or nil.
func (p Policy) Allow(a netip.Addr) error {
	what := catalog.RestrictedAddress(a, func(a netip.Addr) bool {
		return slices.ContainsFunc(p.Networks, func(n netip.Prefix) bool { return n.Contains(a) })
	})
	if what != "" {
		return fmt.Errorf("%v is %s and not in external_probes.allow_networks of this agent", a.Unmap().WithZone(""), what)
	}
	return nil
}
