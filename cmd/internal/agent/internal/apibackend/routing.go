package apibackend

import (
	"context"
	"net/http"
	"time"

	"muster/catalog/httpapi"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/agent/internal/federation"
)

// Forwarding returns how the HTTP API forwards requests to other agents.
func Forwarding(node *cluster.Node, dir *federation.Directory, views *federation.Views) httpapi.Forwarding {
	p := httpapi.Forwarding{Datacenters: dir.Nearest, ReplicaStatus: views.Freshness}
	if node.Replica == nil {
		p.ToServer, p.Following = node.Forwarder.Proxy(), node.Following
		return p
	}
	p.ToCurrentServer, p.Coordinates = node.Forwarder.ProxyRead(), dir.Coordinates
	p.Leader = leaderRouter{
		own: node.RaftAddr.String(), leads: node.Replica.IsLeader, watch: node.Replica.LeaderWatch,
		proxy: node.Forwarder.ProxyToLeader(),
	}.find
	p.Remote, p.RemoveDatacenter = views.Proxy, dir.Remove
	return p
}

// leaderRecheck is the polling interval for changes that are not signalled, such as the recovery of the leader's disk.
const leaderRecheck = 100 * time.Millisecond

// leaderRouter routes requests that only the leader can serve.
type leaderRouter struct {
	own   string // this server's host:port
	leads func() bool
	watch func() (addr string, changed <-chan struct{}) // the leader's host:port
	proxy http.Handler                                  // forwards a request to the leader
}

// find waits until this server is a ready leader, or until another server leads and it can return the proxy. It returns
// nil and false if ctx ends first. A newly elected server names itself as the leader before it may serve reads;
// forwarding to it would loop.
func (r leaderRouter) find(ctx context.Context) (proxy http.Handler, leads bool) {
	for {
		leader, changed := r.watch()
		switch {
		case r.leads():
			return nil, true
		case leader != "" && leader != r.own:
			return r.proxy, false
		}
		select {
		case <-changed:
		case <-time.After(leaderRecheck):
		case <-ctx.Done():
			return nil, false
		}
	}
}
