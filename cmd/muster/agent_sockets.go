package main

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"

	"github.com/coreos/go-systemd/v22/activation"

	"muster/cmd/internal/agent"
	"muster/cmd/internal/fdstore"
	"muster/dns/server"
)

// storedName names the DNS sockets in systemd's store. Other releases find them by this name.
const storedName = "muster-dns"

// socketUnitLink exists while muster-dns.socket is enabled.
const socketUnitLink = "/etc/systemd/system/muster.service.wants/muster-dns.socket"

// dnsSockets keeps the DNS sockets open from one agent to the next, so that queries wait in them during a restart or a
// move. systemd has copies only from the end of one start to the beginning of the next. So the ports close when a start
// fails, however it fails, and resolvers go to their next server.
type dnsSockets struct {
	store    fdstore.Store
	managed  []*os.File // those of a socket unit
	previous []*os.File // those of the last agent, until the next one runs
	storeErr error      // waits for an agent that can log it

	hasPort53 bool // the agent that started last answers on port 53
}

// inheritSockets takes over the files that systemd has passed.
func inheritSockets(files []*os.File, notifySocket string) *dnsSockets {
	d := &dnsSockets{store: fdstore.Store{Socket: notifySocket, Name: storedName}}
	for _, f := range files {
		if f.Name() == storedName {
			d.previous = append(d.previous, f)
		} else {
			d.managed = append(d.managed, f)
		}
	}
	if len(d.previous) > 0 {
		d.storeErr = d.store.Clear()
	}
	return d
}

// takeFrom keeps the sockets of an agent that this process is about to replace.
func (d *dnsSockets) takeFrom(a *agent.Agent) {
	a.FollowDNSFiles(nil)

	var err error
	d.previous, err = a.DNSFiles()
	d.storeErr = errors.Join(err, d.store.Clear())
}

// started stores the sockets of an agent that has started, and again whenever it binds or gives up an address.
func (d *dnsSockets) started(a *agent.Agent) {
	server.CloseFiles(d.previous)
	d.previous = nil
	d.hasPort53 = slices.ContainsFunc(a.DNSAddrs(), func(at netip.AddrPort) bool { return at.Port() == 53 })

	stored := false
	a.FollowDNSFiles(func(files []*os.File, err error) {
		defer server.CloseFiles(files)

		// systemd cannot drop single sockets of one name. A copy that it kept would hold the port without a reader.
		if stored {
			d.storeErr = d.store.Clear()
		}
		stored = true

		if err := errors.Join(d.storeErr, err, d.store.Add(files)); err != nil {
			a.Logger().Warn("cannot keep the DNS sockets open across a restart: it may lose queries", "error", err)
		}
	})
}

// turnAway fails the queries that wait for an agent that could not start.
func (d *dnsSockets) turnAway() {
	server.TurnAway(slices.Concat(d.managed, d.previous))

	// The start may have closed some of them, and a fallback binds its own.
	server.CloseFiles(d.previous)
	d.previous = nil
}

// turnAwayUnclaimed is for a process that ends before an agent has taken systemd's sockets, as after a wrong flag.
// It closes the stored sockets and fails the queries that wait. It does nothing in a process that got no sockets.
func turnAwayUnclaimed(notifySocket string) error {
	d := inheritSockets(activation.Files(true), notifySocket)
	d.turnAway()

	if d.storeErr != nil {
		return fmt.Errorf("close the DNS sockets that systemd holds: %w", d.storeErr)
	}
	return nil
}

// yieldToSocketUnit closes the stored sockets of an agent that has stopped, if the socket unit needs their port.
//
// An operator removes "dns": 53, enables muster-dns.socket and restarts the agent. systemd binds the unit's socket
// between the two agents. If the store still holds port 53, that fails. The next agent then closes the stored sockets,
// because its configuration lacks them, and nobody has port 53.
func (d *dnsSockets) yieldToSocketUnit(unitLink string) error {
	unitListens := len(d.managed) > 0
	if !d.hasPort53 || unitListens || d.store.Socket == "" {
		return nil
	}

	_, err := os.Lstat(unitLink)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("find out whether muster-dns.socket is enabled: %w", err)
	}

	if err := d.store.Clear(); err != nil {
		return fmt.Errorf("free port 53 for muster-dns.socket: %w", err)
	}
	return nil
}
