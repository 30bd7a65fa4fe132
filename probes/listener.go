package probes

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/catalog"
)

const (
	// listenerPoll is how often listening sockets are looked up. The kernel can also report closed
	// sockets as events, but that slows down every TCP connection of the host.
	listenerPoll = 200 * time.Millisecond
	// lookupRetry is the pause after a lookup that failed.
	lookupRetry = 30 * time.Second
	// hostAddressesFor is how long the list of this host's addresses is cached.
	hostAddressesFor = 10 * time.Second
)

// socketID identifies a listening socket. 0: there is none.
type socketID uint64

// socketTable looks up listening sockets. Calls never overlap.
type socketTable interface {
	// lookup sets ids[i] to the socket that would accept a connection to addresses[i].
	// It assumes that the addresses are this host's: a wildcard socket matches any address.
	lookup(addresses []netip.AddrPort, ids []socketID) error
	close()
}

// listeners polls the listening sockets behind the targets of all checks of a Runner.
type listeners struct {
	log       *slog.Logger
	addresses func() ([]net.Addr, error) // of this host

	mu        sync.Mutex
	timer     *time.Timer // of the next poll; nil: there are no targets
	table     socketTable
	broken    bool      // the last lookup failed
	retryAt   time.Time // if broken
	targets   map[netip.AddrPort]*target
	polled    []netip.AddrPort // the keys of targets; nil: not listed since they changed
	ids       []socketID       // buffer for the lookup of polled
	host      []net.Addr
	hostUntil time.Time
}

// target is a local address that probes connect to.
type target struct {
	socket  socketID
	former  []socketID // the last sockets, since the port was last closed
	watches map[*listenerWatch]bool
}

// update records the current socket, and reports whether that is news. A socket that was there before is
// not: with SO_REUSEPORT the kernel may pick another socket of a group at each lookup.
func (t *target) update(id socketID) bool {
	const kept = 256
	was := t.socket
	switch t.socket = id; {
	case id == was || slices.Contains(t.former, id):
		return false
	case id == 0:
		t.former = nil
	default:
		t.former = append(t.former[max(0, len(t.former)-kept+1):], id)
	}
	return true
}

func newListeners(table socketTable, log *slog.Logger) *listeners {
	return &listeners{log: log, addresses: net.InterfaceAddrs, table: table, targets: map[netip.AddrPort]*target{}}
}

// poll looks up all targets, and sets the timer again while there are any.
func (l *listeners) poll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.targets) == 0 {
		l.timer = nil
		return
	}
	if l.polled == nil {
		l.polled, l.ids = slices.Collect(maps.Keys(l.targets)), make([]socketID, len(l.targets))
	}
	l.refresh(l.polled, l.ids)
	l.timer.Reset(listenerPoll)
}

// close releases the socket table. All watches are closed.
func (l *listeners) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
	}
	l.table.close()
}

// refresh looks up targets, and notifies the watches of those whose socket changed. mu is held.
func (l *listeners) refresh(addresses []netip.AddrPort, ids []socketID) {
	if l.broken && time.Now().Before(l.retryAt) {
		return
	}
	err := l.table.lookup(addresses, ids)
	if err != nil && !l.broken {
		l.log.Warn("cannot look up listening sockets, so checks notice a stopped service only at their interval", "error", err)
	}
	if l.broken = err != nil; l.broken {
		l.retryAt = time.Now().Add(lookupRetry)
		return
	}
	for i, at := range addresses {
		t := l.targets[at]
		if !t.update(ids[i]) {
			continue
		}
		for w := range t.watches {
			w.hidden = false
			signal(w.changed)
		}
	}
}

// isLocal reports whether an address belongs to this host. mu is held.
func (l *listeners) isLocal(ip netip.Addr) bool {
	if ip.IsLoopback() {
		return true
	}
	if now := time.Now(); now.After(l.hostUntil) {
		l.hostUntil = now.Add(hostAddressesFor)
		if host, err := l.addresses(); err == nil {
			l.host = host
		} else {
			l.log.Warn("cannot list the addresses of this host to watch listening sockets", "error", err)
		}
	}
	return slices.ContainsFunc(l.host, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip.AsSlice())
	})
}

// listenerWatch follows the listening sockets of one check. It watches the addresses that the last
// probe dialed, so host names need no lookup of their own. A nil watch does nothing.
type listenerWatch struct {
	all     *listeners
	changed chan struct{} // a socket opened, closed or was replaced

	// all.mu guards the rest.
	dialed map[netip.AddrPort]bool // the watched addresses; true: the running probe dialed it
	remote bool                    // a probe dialed another host
	hidden bool                    // a probe succeeded without a visible socket
	closed bool
}

func (l *listeners) newWatch() *listenerWatch {
	return &listenerWatch{all: l, changed: make(chan struct{}, 1), dialed: map[netip.AddrPort]bool{}}
}

// listenerWatchKey marks the context of a probe with its listenerWatch.
type listenerWatchKey struct{}

// watchOf returns the watch of the probe that ctx belongs to, or nil.
func watchOf(ctx context.Context) *listenerWatch {
	w, _ := ctx.Value(listenerWatchKey{}).(*listenerWatch)
	return w
}

// changes signals each change of a watched socket.
func (w *listenerWatch) changes() <-chan struct{} {
	if w == nil {
		return nil
	}
	return w.changed
}

// dialing watches an IP address and port. It runs before the probe connects, so no change after the connect is missed.
func (w *listenerWatch) dialing(address string) {
	at, ok := destination(address)
	if w == nil || !ok {
		return
	}
	l := w.all
	l.mu.Lock()
	defer l.mu.Unlock()
	if w.closed { // a dial can outlive its probe
		return
	}
	if !l.isLocal(at.Addr()) {
		w.remote = true
		return
	}
	if l.targets[at] == nil {
		l.targets[at], l.polled = &target{watches: map[*listenerWatch]bool{}}, nil
		l.refresh([]netip.AddrPort{at}, make([]socketID, 1))
	}
	if l.timer == nil {
		l.timer = time.AfterFunc(listenerPoll, l.poll)
	}
	l.targets[at].watches[w], w.dialed[at] = true, true
}

// destination returns where a connection to a dialer's address arrives. A missing or unspecified host means loopback.
func destination(address string) (netip.AddrPort, bool) {
	if strings.HasPrefix(address, ":") {
		address = "0.0.0.0" + address
	}
	at, err := netip.ParseAddrPort(address)
	ip := at.Addr().Unmap().WithZone("")
	switch ip {
	case netip.IPv4Unspecified():
		ip = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	case netip.IPv6Unspecified():
		ip = netip.IPv6Loopback()
	}
	return netip.AddrPortFrom(ip, at.Port()), err == nil
}

// probed ends a probe, and stops watching the addresses that it did not dial.
func (w *listenerWatch) probed(saw catalog.Status) {
	if w == nil {
		return
	}
	w.all.mu.Lock()
	defer w.all.mu.Unlock()
	for at, dialed := range w.dialed {
		if w.dialed[at] = false; !dialed && saw != "" {
			w.drop(at)
		}
	}
	if !succeeded(saw) || len(w.dialed) == 0 {
		return
	}
	if !w.visible() { // the socket may have opened since the last poll
		w.all.refresh(slices.Collect(maps.Keys(w.dialed)), make([]socketID, len(w.dialed)))
	}
	w.hidden = !w.visible() && len(w.changed) == 0 // a waiting signal: it closed during the probe
}

// close stops watching.
func (w *listenerWatch) close() {
	if w == nil {
		return
	}
	w.all.mu.Lock()
	defer w.all.mu.Unlock()
	w.closed = true
	for at := range w.dialed {
		w.drop(at)
	}
}

// drop stops watching one address. all.mu is held.
func (w *listenerWatch) drop(at netip.AddrPort) {
	delete(w.dialed, at)
	t := w.all.targets[at]
	if delete(t.watches, w); len(t.watches) == 0 {
		delete(w.all.targets, at)
		w.all.polled = nil
	}
}

// visible reports whether a socket listens at a watched address. all.mu is held.
func (w *listenerWatch) visible() bool {
	for at := range w.dialed {
		if w.all.targets[at].socket != 0 {
			return true
		}
	}
	return false
}

// state returns what the watch sees.
func (w *listenerWatch) state() catalog.ListenerState {
	w.all.mu.Lock()
	defer w.all.mu.Unlock()
	switch {
	case len(w.dialed) == 0 && w.remote:
		return catalog.ListenerRemote
	case len(w.dialed) == 0:
		return ""
	case w.all.broken:
		return catalog.ListenerUnavailable
	case w.visible():
		return catalog.ListenerWatched
	case w.hidden:
		return catalog.ListenerHidden
	}
	return catalog.ListenerClosed
}

// hasListener reports whether checks of a kind connect to a listening socket.
func hasListener(k catalog.Kind) bool {
	return k == catalog.KindHTTP || k == catalog.KindTCP || k == catalog.KindGRPC
}

// Listener returns whether the listening socket of a check's target is watched. It is empty
// for an unknown check, for kinds without such a socket, and until a probe has dialed an address.
func (r *Runner) Listener(checkID string) catalog.ListenerState {
	c := r.check(checkID)
	switch {
	case c == nil || !hasListener(c.def.Kind()):
		return ""
	case c.listener == nil:
		return catalog.ListenerOff
	}
	return c.listener.state()
}
