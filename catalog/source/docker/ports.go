package docker

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// port is a container port that becomes a service.
type port struct {
	containerPort int    // the port inside the container
	udp           bool   //
	address       string // the advertised address; empty means the node's
	servicePort   int    // the advertised port
}

// ports returns the ports published on the host or, if internal is set, the exposed ports at the container's address.
// all holds the containers by ID, to resolve a shared network.
func (c *Container) ports(internal bool, all map[string]*Container) []port {
	var out []port
	add := func(spec string, bindings []Binding) {
		number, protocol, _ := strings.Cut(spec, "/")
		inner, err := strconv.Atoi(number)
		if err != nil || protocol == "sctp" {
			return
		}
		p := port{containerPort: inner, udp: protocol == "udp", servicePort: inner}
		if len(bindings) == 0 && c.HostConfig.NetworkMode == "host" { // with host networking, container ports are host ports
			bindings = []Binding{{HostPort: number}}
		}
		if internal {
			var reachable bool
			if p.address, reachable = c.address(all); !reachable {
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
		return cmp.Or(cmp.Compare(a.containerPort, b.containerPort), strings.Compare(strconv.FormatBool(a.udp), strconv.FormatBool(b.udp)))
	})
	return out
}

// bind sets the host address and port, and reports whether there is a binding. It prefers a wildcard binding, which
// dual-stack hosts list twice, to a specific address.
func (p *port) bind(bindings []Binding) bool {
	bound := false
	for _, b := range bindings {
		outer, err := strconv.Atoi(b.HostPort)
		if err != nil || outer == 0 {
			continue
		}
		ip, err := netip.ParseAddr(b.HostIP)
		if all := err != nil || ip.IsUnspecified(); all {
			p.address, p.servicePort = "", outer
			return true
		}
		if !bound {
			p.address, p.servicePort, bound = ip.String(), outer, true
		}
	}
	return bound
}

// address returns the container's address, or that of the container whose network it shares. An empty address means the
// host's. A container without a network is unreachable: whatever listens on its port numbers on the host is something
// else.
func (c *Container) address(all map[string]*Container) (address string, reachable bool) {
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
