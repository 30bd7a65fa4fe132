package catalog

import (
	"cmp"
	"net/netip"
)

// Keys of the tagged addresses that give a node or instance one LAN address per family.
const (
	TaggedLANIPv4 = "lan_ipv4"
	TaggedLANIPv6 = "lan_ipv6"
)

// taggedIndex indexes rows whose tagged address differs from their main address. Few rows do, so it stays small.
func taggedIndex[T any](place Order[T], own, tagged func(*T) string) index[T] {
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
func taggedAt[T any](a netip.Addr, tagged func(*T) string) Span[T] {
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
