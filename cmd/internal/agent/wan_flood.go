package agent

import (
	"context"
	"time"

	"muster/consensus/gossip"
)

const (
	floodRetry = 10 * time.Second
	// floodInterval is the minimum time between two passes, because membership changes come in bursts.
	floodRest = 250 * time.Millisecond
)

// FloodJoin joins the local servers to each other in the WAN pool until ctx ends. It is then enough for one of them to
// join a remote server.
func (a *Agent) meetAbroad(ctx context.Context) {
	failing := false
	for ctx.Err() == nil {
		home, abroad := a.lan.Changed(), a.wan.Changed() // before the read, so that no change is missed
		var retry <-chan time.Time
		if missing := unmet(a.lan.Members(), a.wan.Members(), a.id); len(missing) > 0 {
			_, err := a.wan.Join(ctx, missing)
			if err != nil && ctx.Err() == nil && !failing {
				a.logs.Warn("servers of this datacenter cannot be met in the pool of all datacenters, trying again", "tried", missing, "error", err)
			}
			failing = err != nil
			retry = time.After(floodRetry)
		}
		rest(ctx, floodRest)
		select {
		case <-ctx.Done():
		case <-home:
		case <-abroad:
		case <-retry:
		}
	}
}

// missingFromWAN returns the WAN addresses of the servers that are alive in the LAN pool but not in the WAN pool.
func unmet(home, abroad []gossip.Member, self string) []string {
	met := map[string]bool{} // by node ID
	for _, m := range abroad {
		// A server that is leaving the WAN pool is about to leave the LAN pool too.
		met[m.ID] = met[m.ID] || m.Status == gossip.Leaving || m.Status == gossip.Alive && !m.Remembered
	}
	var out []string
	for _, m := range home {
		if at := m.Tags[tagWAN]; at != "" && m.ID != self && m.Server && m.Status == gossip.Alive && !m.Remembered && !met[m.ID] {
			out = append(out, at)
		}
	}
	return out
}
