package bridges

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Towards implements server.Links.
func (Links) Towards(addr netip.Addr) (int, error) {
	routes, err := netlink.RouteGet(addr.AsSlice())
	if err != nil {
		return 0, err
	}
	if len(routes) == 0 {
		return 0, fmt.Errorf("no route to %s", addr)
	}

	return routes[0].LinkIndex, nil
}

// OfContainers implements server.Links.
func (Links) OfContainers() ([]int, error) {
	links, err := whole(netlink.LinkList)
	if err != nil {
		return nil, err
	}

	return containerLinks(links), nil
}

// KeptOut implements server.Links. The error wraps [ErrKeptOut], unless the interfaces cannot be listed.
func (Links) KeptOut(addr netip.Addr) error {
	links, err := whole(netlink.LinkList)
	if err != nil {
		return fmt.Errorf("list the host's interfaces: %w", err)
	}

	addrs, err := whole(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return fmt.Errorf("list the host's addresses: %w", err)
	}

	holder := 0 // no interface has this index
	for _, a := range addrs {
		if a.IP.Equal(addr.AsSlice()) {
			holder = a.LinkIndex
		}
	}

	return keptOut(links, holder)
}

// whole repeats a listing that a change has interrupted. It may lack the port that joins a bridge to the LAN.
func whole[T any](list func() ([]T, error)) ([]T, error) {
	all, err := list()
	for attempt := 1; attempt < 10 && errors.Is(err, netlink.ErrDumpInterrupted); attempt++ {
		all, err = list()
	}

	return all, err
}

// containerLinks selects loopback, and the bridges whose ports all lead to containers.
func containerLinks(links []netlink.Link) []int {
	ports := portsThatLeadOut(links)

	var indexes []int
	for _, l := range links {
		index := l.Attrs().Index
		isLoopback := l.Attrs().RawFlags&unix.IFF_LOOPBACK != 0
		if isLoopback || (l.Type() == "bridge" && ports[index] == "") {
			indexes = append(indexes, index)
		}
	}

	slices.Sort(indexes)
	return indexes
}

// portsThatLeadOut returns the name of a port that may lead to the network, by the index of its bridge.
//
// The name of a bridge says little, because users choose it. Its ports say more: Docker, Podman and CNI connect each
// container by a pair of the type veth, whose name starts with "veth". Any other port may lead to the network, such as
// eth0 in br0, a tunnel, or the tap of a VPN. On a host that is itself a container, eth0 has the type veth too.
func portsThatLeadOut(links []netlink.Link) map[int]string {
	ports := map[int]string{}
	for _, l := range links {
		if l.Type() != "veth" || !strings.HasPrefix(l.Attrs().Name, "veth") {
			ports[l.Attrs().MasterIndex] = l.Attrs().Name
		}
	}

	return ports
}

// dockerNetwork matches the name of the bridge that "docker network create" makes.
var dockerNetwork = regexp.MustCompile(`^br-[0-9a-f]{12}$`)

// keptOut names a bridge that is not admitted although its containers ask: the one with the index holder, which has the
// address that they ask, or another of Docker's. Other bridges, such as that of a host's virtual machines, are no fault.
func keptOut(links []netlink.Link, holder int) error {
	ports := portsThatLeadOut(links)

	for _, l := range links {
		bridge := l.Attrs()
		asks := bridge.Index == holder || dockerNetwork.MatchString(bridge.Name)
		if asks && l.Type() == "bridge" && ports[bridge.Index] != "" {
			return fmt.Errorf("%w, because the bridge %s has the port %s, which may lead to the network",
				ErrKeptOut, bridge.Name, ports[bridge.Index])
		}
	}

	return nil
}
