package probes

import "net/netip"

// OnlyOnLoopback reports whether an address of this host refuses TCP connections to a port that is open on loopback.
// A check on loopback then passes, and other hosts cannot connect. It is false if sockets cannot be looked up.
func (r *Runner) OnlyOnLoopback(at netip.AddrPort) bool {
	return r.listeners != nil && r.listeners.onlyOnLoopback(at)
}

func (l *listenerPoller) onlyOnLoopback(at netip.AddrPort) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.broken || at.Addr().IsLoopback() || !l.isLocal(at.Addr()) {
		return false
	}
	addresses := []netip.AddrPort{
		at, netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), at.Port()), netip.AddrPortFrom(netip.IPv6Loopback(), at.Port()),
	}
	ids := make([]socketID, len(addresses))
	if err := l.table.lookup(addresses, ids); err != nil {
		l.log.Debug("cannot look up listening sockets", "address", at, "error", err)
		return false
	}
	return ids[0] == 0 && (ids[1] != 0 || ids[2] != 0)
}
