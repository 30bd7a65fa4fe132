package bridges

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Asking returns the bridges whose containers ask at an address: the one that has it, and for Docker also those of the
// networks that users have created.
func Asking(addr netip.Addr, docker bool) ([]string, error) {
	links, err := whole(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list the host's interfaces: %w", err)
	}

	var holders, others []string
	for _, l := range links {
		if l.Type() != "bridge" {
			continue
		}

		addrs, err := ipv4Of(l)
		switch {
		case err != nil:
			return nil, err
		case slices.ContainsFunc(addrs, func(a netlink.Addr) bool { return a.IP.Equal(addr.AsSlice()) }):
			holders = append(holders, l.Attrs().Name)
		case docker && len(addrs) > 0 && dockerNetwork.MatchString(l.Attrs().Name):
			others = append(others, l.Attrs().Name)
		}
	}

	if len(holders) == 0 {
		return nil, ErrNoBridge
	}
	return append(holders, others...), nil
}

func ipv4Of(l netlink.Link) ([]netlink.Addr, error) {
	addrs, err := whole(func() ([]netlink.Addr, error) { return netlink.AddrList(l, netlink.FAMILY_V4) })
	if err != nil {
		return nil, fmt.Errorf("list the addresses of %s: %w", l.Attrs().Name, err)
	}

	return addrs, nil
}

// AsContainer calls visit in the place of a container on a bridge. It needs root. Only the sockets that visit opens
// in its own goroutine are in that place, as they are when it dials one IP address.
//
// A query from the host to its own bridge goes over lo, which every firewall lets through. Only a packet that comes in
// on the bridge shows what a container gets. So AsContainer plugs an empty network namespace into the bridge. The
// namespace has no name, so the kernel removes it with its link even if this process is killed.
func AsContainer(bridge string, visit func()) (err error) {
	link, err := netlink.LinkByName(bridge)
	if err != nil {
		return fmt.Errorf("find the bridge %s: %w", bridge, err)
	}
	addrs, err := ipv4Of(link)
	if err != nil {
		return err
	}
	if len(addrs) == 0 {
		return fmt.Errorf("the bridge %s has no IPv4 address", bridge)
	}
	gateway := addrs[0].IPNet

	g, err := newGuest()
	if err != nil {
		return fmt.Errorf("create a network namespace, which needs root: %w", err)
	}
	defer close(g.work)

	port, err := g.plugInto(link)
	if err != nil {
		return fmt.Errorf("add a port to %s: %w", bridge, err)
	}
	defer func() { err = errors.Join(err, netlink.LinkDel(port)) }()

	own, err := freeAddr(link, gateway)
	if err != nil {
		return fmt.Errorf("find a free address on %s: %w", bridge, err)
	}

	// The host must not send to the guest's MAC address if a container gets this IP address next. There may be no entry.
	defer func() { _ = netlink.NeighDel(&netlink.Neigh{LinkIndex: link.Attrs().Index, IP: own}) }()

	if err := g.do(func() error { return configureGuest(own, gateway) }); err != nil {
		return fmt.Errorf("take %s on %s: %w", own, bridge, err)
	}

	return g.do(func() error {
		visit()
		return nil
	})
}

// guestLink is the name of a guest's end of its link.
const guestLink = "eth0"

// guest is a thread in a network namespace of its own.
type guest struct {
	thread int
	work   chan func() // closing it ends the thread
}

func newGuest() (*guest, error) {
	g := &guest{work: make(chan func())}
	go g.run()

	err := g.do(func() error {
		g.thread = unix.Gettid()
		return unix.Unshare(unix.CLONE_NEWNET)
	})
	if err != nil {
		close(g.work)
		return nil, err
	}

	return g, nil
}

// run never unlocks the thread that does the work, so no other goroutine ever runs in the namespace.
func (g *guest) run() {
	runtime.LockOSThread()

	// /proc/net shows the namespace of the main thread, so that one must stay where it is.
	if unix.Gettid() == unix.Getpid() {
		defer runtime.UnlockOSThread()

		var other sync.WaitGroup
		other.Go(g.run)
		other.Wait()
		return
	}

	for f := range g.work {
		f()
	}
}

// do runs f in the namespace. A socket that f opens stays there.
func (g *guest) do(f func() error) error {
	result := make(chan error)
	g.work <- func() { result <- f() }
	return <-result
}

// plugInto links the guest to a bridge, and returns the bridge's new port.
func (g *guest) plugInto(bridge netlink.Link) (netlink.Link, error) {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = "veth" + rand.Text()[:8] // any other name would make the agent keep the bridge out
	attrs.MasterIndex = bridge.Attrs().Index
	attrs.Flags = net.FlagUp

	// A bridge takes the lowest MTU and the lowest MAC address of its ports. Neither may change under its containers.
	attrs.MTU = bridge.Attrs().MTU
	attrs.HardwareAddr = net.HardwareAddr{0xfe, 0xff, 0xff, 0xff, 0xff, 0xff}

	port := netlink.NewVeth(attrs)
	port.PeerName = guestLink
	port.PeerNamespace = netlink.NsPid(g.thread)
	if err := netlink.LinkAdd(port); err != nil {
		return nil, err
	}

	return port, g.do(func() error { return netlink.LinkSetUp(guestDevice()) })
}

func guestDevice() netlink.Link {
	return &netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: guestLink}}
}

// configureGuest sets the address and the default route. It runs in the namespace.
func configureGuest(own net.IP, gateway *net.IPNet) error {
	if err := netlink.AddrAdd(guestDevice(), &netlink.Addr{IPNet: &net.IPNet{IP: own, Mask: gateway.Mask}}); err != nil {
		return err
	}

	return netlink.RouteAdd(&netlink.Route{Gw: gateway.IP})
}

const (
	maxCandidates = 16
	arpTime       = 200 * time.Millisecond // a container's kernel answers at once
)

// freeAddr returns an address that no container on a bridge has. Engines count upwards, so it begins at the top.
func freeAddr(bridge netlink.Link, gateway *net.IPNet) (net.IP, error) {
	mask := binary.BigEndian.Uint32(gateway.Mask)
	network := binary.BigEndian.Uint32(gateway.IP.To4()) & mask
	broadcast := network | ^mask

	for n := broadcast - 1; n > network && broadcast-n <= maxCandidates; n-- {
		ip := net.IP(binary.BigEndian.AppendUint32(nil, n))
		if ip.Equal(gateway.IP) {
			continue
		}

		taken, err := answersARP(bridge.Attrs().Index, ip)
		if err != nil || !taken {
			return ip, err
		}
	}

	return nil, errors.New("the highest addresses are all in use")
}

// answersARP lets the kernel ask who has an address on a link.
func answersARP(link int, ip net.IP) (bool, error) {
	if err := netlink.NeighSet(&netlink.Neigh{LinkIndex: link, IP: ip, Flags: netlink.NTF_USE}); err != nil {
		return false, err
	}
	time.Sleep(arpTime)

	known, err := whole(func() ([]netlink.Neigh, error) { return netlink.NeighList(link, netlink.FAMILY_V4) })
	return slices.ContainsFunc(known, func(n netlink.Neigh) bool { return n.IP.Equal(ip) && len(n.HardwareAddr) > 0 }), err
}
