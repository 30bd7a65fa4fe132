package config

import (
	"net/netip"
	"slices"
)

// open reports whether strangers may reach what listens on an address. A machine without a
// public address, as containers are, may listen on all that it has.
func (b *builder) open(a netip.Addr) bool {
	return isPublic(a) || a.IsUnspecified() && !b.private
}

// findPrivate finds out whether all addresses of the machine are private. Those that are not known may be public.
func (b *builder) findPrivate(find func() ([]netip.Addr, error)) {
	host, err := find()
	b.private = err == nil && !slices.ContainsFunc(host, isPublic)
}

// openServer refuses a server port that is open to strangers. Validate warns of a wildcard: it does not know the machine.
func (b *builder) openServer() {
	const why = "%s would open the server port to everyone: set verify_incoming and certificates, or use a private address of this machine"
	if a := b.cfg.BindAddr; b.flagsToCome && a.IsUnspecified() {
		b.warn(b.place("bind_addr", why+"; allowed where all addresses are private", a).Error())
	} else {
		b.problem("bind_addr", why, a)
	}
}
