package remote

import (
	"fmt"
	"net/netip"
	"slices"

	"muster/catalog"
)

// Policy restricts where an agent sends external probes. It denies the addresses that [catalog.Guarded] lists, such as
// loopback and link-local ones, unless they are in Networks.
type Policy struct{ Networks []netip.Prefix }

// Allow returns an error if the address must not be probed.
func (p Policy) Allow(a netip.Addr) error {
	what := catalog.RestrictedAddress(a, func(a netip.Addr) bool {
		return slices.ContainsFunc(p.Networks, func(n netip.Prefix) bool { return n.Contains(a) })
	})
	if what != "" {
		return fmt.Errorf("%v is %s and not in external_probes.allow_networks of this agent", a.Unmap().WithZone(""), what)
	}
	return nil
}
