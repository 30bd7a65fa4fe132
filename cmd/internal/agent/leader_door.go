package agent

import (
	"context"
	"net/http"
	"time"
)

// leaderRecheck is the polling interval for changes that are not signalled, such as the recovery of the leader's disk.
const leaderRecheck = 100 * time.Millisecond

// leaderRouter routes requests that only the leader can serve.
type leaderDoor struct {
	own   string // this server's host:port
	leads func() bool
	watch func() (addr string, changed <-chan struct{}) // the leader's host:port
	to    http.Handler                                  // forwards a request to the leader
}

// find waits until this server is a ready leader, or until another server leads and it can return the proxy. It returns
// nil and false if ctx ends first. A newly elected server names itself as the leader before it may serve reads;
// forwarding to it would loop.
func (d leaderDoor) find(ctx context.Context) (there http.Handler, leads bool) {
	for {
		leader, changed := d.watch()
		switch {
		case d.leads():
			return nil, true
		case leader != "" && leader != d.own:
			return d.to, false
		}
		select {
		case <-changed:
		case <-time.After(leaderRecheck):
		case <-ctx.Done():
			return nil, false
		}
	}
}
