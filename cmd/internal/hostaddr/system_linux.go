package hostaddr

import (
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func listAddrs() ([]listedAddr, error) {
	addrs, err := dump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	links, err := listLinks()
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}

	var listed []listedAddr
	for _, a := range addrs {
		on, exists := links[a.LinkIndex]
		prefix, valid := prefixOf(a.IPNet)
		if !exists || !valid {
			continue
		}

		// One bit means "secondary" in IPv4, and "temporary" in IPv6.
		flagged := a.Flags&unix.IFA_F_SECONDARY != 0
		deprecated := a.Flags&unix.IFA_F_DEPRECATED != 0
		listed = append(listed, listedAddr{
			prefix:    prefix,
			link:      on,
			leased:    a.Flags&unix.IFA_F_PERMANENT == 0,
			secondary: flagged && prefix.Addr().Is4(),
			temporary: deprecated || (flagged && prefix.Addr().Is6()),
			tentative: a.Flags&unix.IFA_F_TENTATIVE != 0,
		})
	}
	return listed, nil
}

// listLinks returns the host's links by index.
func listLinks() (map[int]link, error) {
	all, err := dump(netlink.LinkList)
	if err != nil {
		return nil, err
	}

	hasUplink := map[int]bool{}
	for _, l := range all {
		if kind := l.Type(); kind != "veth" && kind != "tuntap" {
			hasUplink[l.Attrs().MasterIndex] = true
		}
	}

	links := make(map[int]link, len(all))
	for _, l := range all {
		attrs := l.Attrs()
		links[attrs.Index] = link{
			name:       attrs.Name,
			loopback:   attrs.RawFlags&unix.IFF_LOOPBACK != 0,
			dummy:      l.Type() == "dummy",
			tunnel:     attrs.RawFlags&unix.IFF_POINTOPOINT != 0,
			down:       attrs.RawFlags&(unix.IFF_LOWER_UP|unix.IFF_RUNNING) == 0,
			guestsOnly: l.Type() == "bridge" && !hasUplink[attrs.Index],
		}
	}
	return links, nil
}

// dump repeats a listing that a change has interrupted, because it may lack entries.
func dump[T any](list func() ([]T, error)) (all []T, err error) {
	const attempts = 10
	for range attempts {
		all, err = list()
		if !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return all, err
}
