package config

import (
	"net/netip"
	"slices"
)

// exposed reports whether anyone can reach a listener on an address. A wildcard is safe on a machine without a public
// address, such as a container.
func (b *builder) exposed(a netip.Addr) bool {
	return isPublic(a) || a.IsUnspecified() && !b.private
}

// findPrivate records whether the machine has no public address. If the lookup fails, it assumes that there is one.
func (b *builder) findPrivate(find func() ([]netip.Addr, error)) {
	host, err := find()
	b.private = err == nil && !slices.ContainsFunc(host, isPublic)
}

// refuseExposedServer refuses an unprotected server port. Validate does not know the machine, so it only warns about a
// wildcard.
func (b *builder) refuseExposedServer() {
	const why = "%s would open the server port to everyone: set verify_incoming and certificates, or use a private address of this machine"
	if a := b.cfg.BindAddr; b.validateOnly && a.IsUnspecified() {
		b.warn(b.problemAt("bind_addr", why+"; allowed where all addresses are private", a).Error())
	} else {
		b.problem("bind_addr", why, a)
	}
}
