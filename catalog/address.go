package catalog

import "maps"

// Keys of the tagged addresses that give a node or instance one LAN address per family.
const (
	TaggedLANIPv4 = "lan_ipv4"
	TaggedLANIPv6 = "lan_ipv6"
)

// Keys and key prefixes of tagged addresses for WAN address translation.
const (
	taggedWAN = "wan"
	lanPrefix = "lan_"
	wanPrefix = "wan_"
)

var families = [...]string{"ipv4", "ipv6"}

// ForWAN returns the node as remote datacenters reach it (translate_wan_addrs). It returns n itself if n has no WAN
// address.
func (n *Node) ForWAN() *Node {
	if n.TaggedAddresses[taggedWAN] == "" {
		return n
	}
	out := *n
	out.Address, out.TaggedAddresses = n.TaggedAddresses[taggedWAN], wanAddresses(n.TaggedAddresses)
	return &out
}

// ForWAN returns the instance as remote datacenters reach it. An instance without an address still uses its node's.
func (i *Instance) ForWAN() *Instance {
	wan := i.TaggedAddresses[taggedWAN]
	if wan.Address == "" && wan.Port == 0 {
		return i
	}
	out := *i
	if wan.Port != 0 {
		out.Port = wan.Port
	}
	if wan.Address != "" {
		out.Address, out.TaggedAddresses = wan.Address, wanAddresses(i.TaggedAddresses)
	}
	return &out
}

// wanAddresses replaces each family's LAN address with its WAN address, or removes it if there is none.
func wanAddresses[A any](tagged map[string]A) map[string]A {
	out := maps.Clone(tagged)
	for _, family := range families {
		delete(out, lanPrefix+family)
		if a, ok := tagged[wanPrefix+family]; ok {
			out[lanPrefix+family] = a
		}
	}
	return out
}
