package apibackend

import (
	"context"
	"net/http"
	"time"
)

// leaderRecheck is the polling interval for changes that are not signalled, such as the recovery of the leader's disk.
const leaderRecheck = 100 * time.Millisecond

// LeaderRouter routes the requests to a server that only the leader can serve.
type LeaderRouter struct {
	Own     string // this server's host:port
	Replica Leadership
	Proxy   http.Handler // forwards a request to the leader
}

// Leadership is what a [consensus.Replica] knows about its leader.
type Leadership interface {
	IsLeader() bool
	LeaderWatch() (addr string, changed <-chan struct{})
}

// Find waits until this server is a ready leader, or until another server leads and it can return the proxy. It returns
// nil and false if ctx ends first. A newly elected server names itself as the leader before it may serve reads;
// forwarding to it would loop.
func (r LeaderRouter) Find(ctx context.Context) (proxy http.Handler, leads bool) {
	for {
		leader, changed := r.Replica.LeaderWatch()
		switch {
		case r.Replica.IsLeader():
			return nil, true
		case leader != "" && leader != r.Own:
			return r.Proxy, false
		}
		select {
		case <-changed:
		case <-time.After(leaderRecheck):
		case <-ctx.Done():
			return nil, false
		}
	}
}
