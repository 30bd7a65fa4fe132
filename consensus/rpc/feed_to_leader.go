package rpc

import (
	"context"
	"sync"

	"muster/catalog"
)

// MoveFeedToLeader moves a client's feed to the leader, if the feed's own server is silent or knows no leader, and the
// leader answers this client. Otherwise the feed stays, because another server may be no better. The call takes at most
// twice openTimeout.
//
// A view leaves a stale server by itself, but only after some seconds. This is for callers that cannot wait so long.
func (f *Forwarder) MoveFeedToLeader(ctx context.Context) {
	ctx = asTrial(ctx)
	fd := f.feeds.local()
	if fd == nil || f.knowsLeader(ctx, "", fd.server) {
		return
	}

	if leader := f.findLeader(ctx); leader != "" && leader != fd.server {
		fd.successor.Store(&leader)
		fd.move()
	}
}

// findLeader returns the local server that answers as the leader, or "" if none does in time. It asks all servers at
// once, so that a silent one delays nothing.
func (f *Forwarder) findLeader(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()

	servers := f.servers()
	leaders := make(chan string, len(servers))
	var asking sync.WaitGroup
	for _, addr := range servers {
		asking.Go(func() {
			r, err := f.askIndex(ctx, "", addr, indexParams(catalog.Default))
			if err == nil && r.Effect == effectFinal && r.Code == "" {
				leaders <- addr
				cancel()
			}
		})
	}

	asking.Wait()
	close(leaders)
	return <-leaders
}
