package docker

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// port is one port of a container that a service is made of.
type port struct {
	inner   int    // the container's
	udp     bool   //
	address string // where others reach it; empty: the node's address
	outer   int    // and at which port
}

// ports returns the ports that count: those published on the host or, with internal, the exposed ones at the address
// of the container. all has the other containers by ID, for one that shares another's network.
func (c *Container) ports(internal bool, all map[string]*Container) []port {
	var out []port
	add := func(spec string, bindings []Binding) {
		number, protocol, _ := strings.Cut(spec, "/")
		inner, err := strconv.Atoi(number)
		if err != nil || protocol == "sctp" {
			return
		}
		p := port{inner: inner, udp: protocol == "udp", outer: inner}
		if len(bindings) == 0 && c.HostConfig.NetworkMode == "host" { // what it listens on is a port of the host
			bindings = []Binding{{HostPort: number}}
		}
		if internal {
			var reached bool
			if p.address, reached = c.address(all); !reached {
				return
			}
		} else if !p.bind(bindings) {
			return
		}
		out = append(out, p)
	}
	for spec, bindings := range c.NetworkSettings.Ports {
		add(spec, bindings)
	}
	for spec := range c.Config.ExposedPorts {
		if _, known := c.NetworkSettings.Ports[spec]; !known {
			add(spec, nil)
		}
	}
	slices.SortFunc(out, func(a, b port) int {
		return cmp.Or(cmp.Compare(a.inner, b.inner), strings.Compare(strconv.FormatBool(a.udp), strconv.FormatBool(b.udp)))
	})
	return out
}

// bind takes the address and port of the host: of all addresses rather than of one, since that is published twice on
// hosts with both families.
func (p *port) bind(bindings []Binding) bool {
	bound := false
	for _, b := range bindings {
		outer, err := strconv.Atoi(b.HostPort)
		if err != nil || outer == 0 {
			continue
		}
		ip, err := netip.ParseAddr(b.HostIP)
		if all := err != nil || ip.IsUnspecified(); all {
			p.address, p.outer = "", outer
			return true
		}
		if !bound {
			p.address, p.outer, bound = ip.String(), outer, true
		}
	}
	return bound
}

// address is that of the container in its network, or in that of the container whose network it shares. Empty: it is the host's.
// A container without a network is not reached at all: what listens at its ports on the host is something else.
func (c *Container) address(all map[string]*Container) (address string, reached bool) {
	if id, shares := strings.CutPrefix(c.HostConfig.NetworkMode, "container:"); shares {
		if other := all[id]; other != nil {
			c = other
		}
	}
	address = c.ownAddress()
	return address, address != "" || c.HostConfig.NetworkMode == "host"
}

func (c *Container) ownAddress() string {
	if c.NetworkSettings.IPAddress != "" {
		return c.NetworkSettings.IPAddress
	}
	var names []string
	for name, n := range c.NetworkSettings.Networks {
		if n.IPAddress != "" {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return c.NetworkSettings.Networks[slices.Min(names)].IPAddress
}
