package listeners

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Watch implements Host. It only needs to know that a message has come, so it parses none. The subscriptions of the
// library netlink would parse each, and would end when the kernel drops some in a burst.
func (system) Watch(ctx context.Context, changed func()) error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	socket := os.NewFile(uintptr(fd), "netlink")
	defer socket.Close()

	const groups = unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups}); err != nil {
		return os.NewSyscallError("bind", err)
	}

	stop := context.AfterFunc(ctx, func() { _ = socket.Close() }) // ends the read
	defer stop()

	var start [unix.NLMSG_HDRLEN]byte // the kernel discards the rest of a message
	for {
		changed()

		if _, err := socket.Read(start[:]); err != nil && !errors.Is(err, unix.ENOBUFS) {
			return err
		}
	}
}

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
	// A listing that a change has interrupted may lack the port that joins a bridge to the LAN.
	links, err := netlink.LinkList()
	for attempt := 1; attempt < 10 && errors.Is(err, netlink.ErrDumpInterrupted); attempt++ {
		links, err = netlink.LinkList()
	}
	if err != nil {
		return nil, err
	}

	return containerLinks(links), nil
}

// containerLinks selects loopback, and the bridges whose ports all lead to containers.
//
// The name of a bridge says little, because users choose it. Its ports say more: Docker, Podman and CNI connect each
// container by a pair of the type veth, whose name starts with "veth". Any other port may lead to the network, such as
// eth0 in br0, a tunnel, or the tap of a VPN. On a host that is itself a container, eth0 has the type veth too.
func containerLinks(links []netlink.Link) []int {
	leadsOut := map[int]bool{}
	for _, l := range links {
		if l.Type() != "veth" || !strings.HasPrefix(l.Attrs().Name, "veth") {
			leadsOut[l.Attrs().MasterIndex] = true
		}
	}

	var indexes []int
	for _, l := range links {
		index := l.Attrs().Index
		isLoopback := l.Attrs().RawFlags&unix.IFF_LOOPBACK != 0
		if isLoopback || (l.Type() == "bridge" && !leadsOut[index]) {
			indexes = append(indexes, index)
		}
	}

	slices.Sort(indexes)
	return indexes
}
