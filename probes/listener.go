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
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/wait"
)

const (
	// listenerPoll is the interval between socket lookups. The kernel can also report closed sockets as events, but
	// that slows down every TCP connection on the host.
	listenerPoll = wait.BeatPeriod
	// lookupRetry is the delay after a failed lookup.
	lookupRetry = 30 * time.Second
	// hostAddressesTTL is how long this host's addresses are cached.
	hostAddressesTTL = 10 * time.Second
)

// socketID identifies a listening socket. 0 means none.
type socketID uint64

// socketTable looks up listening sockets. Calls never overlap.
type socketTable interface {
	// lookup sets ids[i] to the socket that would accept a connection to addresses[i].
	// It assumes that the addresses are this host's: a wildcard socket matches any address.
	lookup(addresses []netip.AddrPort, ids []socketID) error
	close()
}

// listenerPoller polls the listening sockets of all local targets of a Runner.
type listenerPoller struct {
	log       *slog.Logger
	beat      *wait.Beat                 // may be nil
	addresses func() ([]net.Addr, error) // lists this host's addresses

	mu        sync.Mutex
	timer     *time.Timer // starts the next poll; nil without targets
	table     socketTable
	closed    bool
	broken    bool      // the last lookup failed
	retryAt   time.Time // set while broken
	targets   map[netip.AddrPort]*listenTarget
	polled    []netip.AddrPort // cached keys of targets; nil after a change
	ids       []socketID       // lookup results for polled
	host      []net.Addr
	hostUntil time.Time
}

// listenTarget is a local address that probes connect to.
type listenTarget struct {
	socket   socketID
	previous []socketID // recent sockets since the port was last closed
	watches  map[*listenerWatch]bool
}

// update records the current socket and reports whether it is a change. A socket seen before is not, because with
// SO_REUSEPORT each lookup may return another socket of the group.
func (t *listenTarget) update(id socketID) bool {
	const kept = 256
	was := t.socket
	switch t.socket = id; {
	case id == was || slices.Contains(t.previous, id):
		return false
	case id == 0:
		t.previous = nil
	default:
		t.previous = append(t.previous[max(0, len(t.previous)-kept+1):], id)
	}
	return true
}

func newListenerPoller(table socketTable, log *slog.Logger) *listenerPoller {
	return &listenerPoller{log: log, addresses: net.InterfaceAddrs, table: table, targets: map[netip.AddrPort]*listenTarget{}}
}

// pollerFor returns the poller of a network, or nil if its sockets cannot be watched.
func pollerFor(network sockets.Network, beat *wait.Beat, log *slog.Logger) *listenerPoller {
	if own, has := network.(sockets.ListenerTable); has {
		l := newListenerPoller(networkTable{own}, log)
		l.addresses = own.InterfaceAddrs
		l.beat = beat
		return l
	}
	if table := newSocketTable(); table != nil {
		l := newListenerPoller(table, log)
		l.beat = beat
		return l
	}
	return nil
}

// networkTable is the socketTable of a network other than the host's.
type networkTable struct{ sockets.ListenerTable }

func (t networkTable) lookup(addresses []netip.AddrPort, ids []socketID) error {
	for i, at := range addresses {
		ids[i] = socketID(t.ListenerAt(at))
	}
	return nil
}

func (networkTable) close() {}

// poll looks up all targets and rearms the timer while there are any.
func (l *listenerPoller) poll() {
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
	l.timer.Reset(l.beat.Until(listenerPoll))
}

// close releases the socket table. All watches must be closed first.
func (l *listenerPoller) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
	}
	l.closed = true
	l.table.close()
}

// refresh looks up addresses and notifies the watches of those whose socket changed. The caller holds mu.
func (l *listenerPoller) refresh(addresses []netip.AddrPort, ids []socketID) {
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
			w.replaced = true
			notify.Signal(w.changed)
		}
	}
}

// isLocal reports whether an address belongs to this host. The caller holds mu.
func (l *listenerPoller) isLocal(ip netip.Addr) bool {
	if ip.IsLoopback() {
		return true
	}
	if now := time.Now(); now.After(l.hostUntil) {
		l.hostUntil = now.Add(hostAddressesTTL)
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
	poller  *listenerPoller
	changed chan struct{} // a socket opened, closed or was replaced

	// poller.mu guards the fields below.
	dialed map[netip.AddrPort]bool // watched addresses; true if the current probe dialed it
	remote bool                    // a probe dialed another host
	hidden bool                    // a probe succeeded without a visible socket
	closed bool

	replaced bool // a socket has changed since the last call of lookUp
}

func (l *listenerPoller) newWatch() *listenerWatch {
	return &listenerWatch{poller: l, changed: make(chan struct{}, 1), dialed: map[netip.AddrPort]bool{}}
}

// listenerWatchKey is the context key of a probe's listenerWatch.
type listenerWatchKey struct{}

// watchOf returns the watch of the probe that ctx belongs to, or nil.
func watchOf(ctx context.Context) *listenerWatch {
	w, _ := ctx.Value(listenerWatchKey{}).(*listenerWatch)
	return w
}

// changes returns a channel that signals changes of the watched sockets.
func (w *listenerWatch) changes() <-chan struct{} {
	if w == nil {
		return nil
	}
	return w.changed
}

// dialing starts watching an IP address and port. It runs before the probe connects, so no later change is missed.
func (w *listenerWatch) dialing(address string) {
	at, ok := destination(address)
	if w == nil || !ok {
		return
	}
	l := w.poller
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
		l.targets[at], l.polled = &listenTarget{watches: map[*listenerWatch]bool{}}, nil
		l.refresh([]netip.AddrPort{at}, make([]socketID, 1))
	}
	if l.timer == nil {
		l.timer = time.AfterFunc(l.beat.Until(listenerPoll), l.poll)
	}
	l.targets[at].watches[w], w.dialed[at] = true, true
}

// keep goes on watching the same addresses, for a probe that does not dial.
func (w *listenerWatch) keep() {
	if w == nil {
		return
	}

	w.poller.mu.Lock()
	defer w.poller.mu.Unlock()
	for at := range w.dialed {
		w.dialed[at] = true
	}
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

// probed is called after each probe. It stops watching the addresses that the probe did not dial.
func (w *listenerWatch) probed(result catalog.Status) {
	if w == nil {
		return
	}
	w.poller.mu.Lock()
	defer w.poller.mu.Unlock()
	for at, dialed := range w.dialed {
		if w.dialed[at] = false; !dialed && result != "" {
			w.drop(at)
		}
	}
	if !succeeded(result) || len(w.dialed) == 0 {
		return
	}
	if !w.visible() { // the socket may have opened since the last poll
		w.refresh()
	}
	w.hidden = !w.visible() && len(w.changed) == 0 // a pending signal means that it closed during the probe
}

// lookUp returns a watched socket, or 0, and whether one has changed since the last call. It asks the kernel now, so it
// also finds a restart that fits between two polls.
func (w *listenerWatch) lookUp() (socket socketID, replaced bool) {
	if w == nil {
		return 0, false
	}
	w.poller.mu.Lock()
	defer w.poller.mu.Unlock()

	w.refresh()
	for at := range w.dialed {
		socket = max(socket, w.poller.targets[at].socket)
	}

	replaced = w.replaced
	w.replaced = false
	return socket, replaced
}

// seesClosed reports whether the target's socket is watched, and closed. It asks the kernel now.
func (w *listenerWatch) seesClosed() bool {
	if w == nil {
		return false
	}

	w.poller.mu.Lock()
	w.refresh()
	w.poller.mu.Unlock()

	return w.state() == catalog.ListenerClosed
}

// refresh looks the watched sockets up between two polls. The caller holds poller.mu.
func (w *listenerWatch) refresh() {
	if len(w.dialed) > 0 {
		w.poller.refresh(slices.Collect(maps.Keys(w.dialed)), make([]socketID, len(w.dialed)))
	}
}

// targetSocket follows the listening socket of a tag's target from result to result. A restart of the target then shows
// even if no probe fails, as when the agent was down too.
type targetSocket struct {
	id        socketID // 0 if unknown; it is saved across restarts of the agent
	looked    bool     // this process has looked it up
	restarted bool     // the socket has changed before the latest result
}

// after returns the state after a probe.
func (t targetSocket) after(w *listenerWatch) targetSocket {
	id, replaced := w.lookUp()
	if !t.looked && t.id != 0 && id != t.id {
		replaced = true
	}

	// With SO_REUSEPORT each lookup may return another socket of the group, which is no change.
	if replaced || !t.looked {
		t.id = id
	}
	t.looked = true
	t.restarted = replaced
	return t
}

func (w *listenerWatch) close() {
	if w == nil {
		return
	}
	w.poller.mu.Lock()
	defer w.poller.mu.Unlock()
	w.closed = true
	for at := range w.dialed {
		w.drop(at)
	}
}

// drop stops watching one address. The caller holds poller.mu.
func (w *listenerWatch) drop(at netip.AddrPort) {
	delete(w.dialed, at)
	t := w.poller.targets[at]
	if delete(t.watches, w); len(t.watches) == 0 {
		delete(w.poller.targets, at)
		w.poller.polled = nil
	}
}

// visible reports whether a socket listens at a watched address. The caller holds poller.mu.
func (w *listenerWatch) visible() bool {
	for at := range w.dialed {
		if w.poller.targets[at].socket != 0 {
			return true
		}
	}
	return false
}

func (w *listenerWatch) state() catalog.ListenerState {
	w.poller.mu.Lock()
	defer w.poller.mu.Unlock()
	switch {
	case len(w.dialed) == 0 && w.remote:
		return catalog.ListenerRemote
	case len(w.dialed) == 0:
		return ""
	case w.poller.broken:
		return catalog.ListenerUnavailable
	case w.visible():
		return catalog.ListenerWatched
	case w.hidden:
		return catalog.ListenerHidden
	}
	return catalog.ListenerClosed
}

// Listener returns whether the listening socket of a check's target is watched. It is empty
// for an unknown check, for kinds without such a socket, and until a probe has dialed an address.
func (r *Runner) Listener(checkID string) catalog.ListenerState {
	c := r.check(checkID)
	switch {
	case c == nil || !c.def.Kind().Connects():
		return ""
	case c.listener == nil:
		return catalog.ListenerOff
	}
	return c.listener.state()
}
