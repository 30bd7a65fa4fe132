package rpc

import (
	"context"
	"io"

	"muster/catalog"
)

// feedSource is a set of servers that may offer a feed.
type feedSource struct {
	servers []string
	dc      string // their datacenter; "" is the local one
	viaPeer bool   // they are local peers that follow the remote datacenter
}

// openFirst opens the feed at the first server of a source that offers it.
func (f *Forwarder) openFirst(ctx context.Context, w feedSource, dc string, since uint64, copied bool) (io.ReadCloser, error) {
	err := catalog.Errorf(catalog.Unavailable, "no server is known")
	for n, addr := range f.balancer.order(w.servers) {
		if ctx.Err() != nil {
			break
		}
		if n > 0 {
			f.cfg.Metrics.Retried("feed")
		}
		var opened *feed
		if opened, err = f.open(ctx, w, addr, dc, since, copied); err == nil {
			f.mu.Lock()
			f.followed[dc] = opened
			f.mu.Unlock()
			return opened, nil
		}
		if !w.viaPeer { // a peer that lacks the remote feed is still healthy
			f.balancer.fail(addr)
		}
	}
	return nil, err
}

// isDirect reports whether this server follows a datacenter at that datacenter's own servers.
func (f *Forwarder) isDirect(dc string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	o := f.followed[dc]
	return o != nil && !o.viaPeer
}

// Refollow reopens the feed of a datacenter. Call it when the current server must no longer be followed.
func (f *Forwarder) Refollow(dc string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if o := f.followed[dc]; o != nil {
		o.move()
	}
}

// moveToDirect ends a feed that comes through a peer, once one of the remote datacenter's own servers answers.
func (o *feed) moveToDirect(ctx context.Context, f *Forwarder, dc string) bool {
	servers, at := f.feeders(dc)
	for _, addr := range f.balancer.order(servers) {
		if f.reachable(ctx, at, addr) {
			f.remoteBreaker.record(dc, true)
			o.move()
			return true
		}
	}
	return false
}
