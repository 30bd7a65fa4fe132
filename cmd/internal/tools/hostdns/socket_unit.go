package hostdns

import (
	"net/netip"
	"path/filepath"
	"slices"

	"muster/catalog/pkg/sockets"
)

// socketUnit gives muster port 53 besides its configured port.
const socketUnit = "muster-dns.socket"

// socketUnitAddrs returns the addresses on which the socket unit holds port 53. There are none unless it is enabled.
func (h *Host) socketUnitAddrs() (addrs []netip.Addr) {
	const local = "/etc/systemd/system/"
	unit, installed := h.firstOf(local+socketUnit, "/usr/lib/systemd/system/"+socketUnit, "/lib/systemd/system/"+socketUnit)
	if !installed || len(h.glob(filepath.Join(local, "*.wants", socketUnit))) == 0 {
		return nil
	}
	for _, file := range append([]string{unit}, h.glob(local+socketUnit+".d/*.conf")...) {
		for _, value := range keyFileValues(h.text(file), "Socket", "ListenDatagram") {
			switch at, err := netip.ParseAddrPort(value); {
			case value == "": // resets the list
				addrs = nil
			case value == "53":
				addrs = append(addrs, netip.IPv6Unspecified())
			case err == nil && at.Port() == 53:
				addrs = append(addrs, at.Addr())
			}
		}
	}
	return addrs
}

func (h *Host) socketUnitHolds(server netip.Addr) bool {
	return slices.ContainsFunc(h.socketUnitAddrs(), func(bound netip.Addr) bool { return h.receives(bound, server) })
}

// receives reports whether a socket on this host is known to get the queries for a server's address.
func (h *Host) receives(bound, server netip.Addr) bool {
	switch {
	case bound == server:
		return true
	case !covers(bound, server), resolvedStub(server):
		return false
	case server.IsLoopback():
		return true
	}
	own, err := sockets.HostPrefixes()
	return err == nil && h.Live() && slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Addr() == server })
}

// AsksOnly reports whether resolv.conf names no server but muster. listening holds the agent's configured addresses.
func (h *Host) AsksOnly(listening []netip.AddrPort) bool {
	rc, err := h.resolvConf()
	if err != nil {
		return false
	}
	isMuster := func(server netip.Addr) bool {
		return h.socketUnitHolds(server) || slices.ContainsFunc(listening, func(at netip.AddrPort) bool {
			return at.Port() == 53 && h.receives(at.Addr(), server)
		})
	}
	return isMuster(rc.first()) && !slices.ContainsFunc(rc.servers, func(a netip.Addr) bool { return !isMuster(a) })
}
