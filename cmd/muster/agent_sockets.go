package main

import (
	"errors"
	"os"
	"slices"

	"muster/cmd/internal/agent"
	"muster/cmd/internal/fdstore"
	"muster/dns/server"
)

// storedName names the DNS sockets in systemd's store. muster.service has the name too.
const storedName = "muster-dns"

// dnsSockets keeps the DNS sockets open from one agent to the next, so that queries wait in them during a restart or a
// move. systemd has copies only from the end of one start to the beginning of the next. So the ports close when a start
// fails, however it fails, and resolvers go to their next server.
type dnsSockets struct {
	store    fdstore.Store
	managed  []*os.File // those of a socket unit
	previous []*os.File // those of the last agent, until the next one runs
	storeErr error      // waits for an agent that can log it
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
func (d *dnsSockets) turnAway() { server.TurnAway(slices.Concat(d.managed, d.previous)) }
