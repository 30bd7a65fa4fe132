package federation

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"muster/catalog/pkg/wait"
	"muster/consensus/gossip"
)

const (
	// TagWAN is a server's WAN gossip address as host:port. It is absent if the server is not in the WAN pool.
	TagWAN = "wan"
	// Bounds of the backoff while a server is missing from the WAN pool.
	minFloodRetry, maxFloodRetry = 2 * time.Second, 20 * time.Second
	// floodInterval is the minimum time between two passes, because membership changes come in bursts.
	floodInterval = 250 * time.Millisecond
)

// FloodJoin joins the local servers to each other in the WAN pool until ctx ends. It is then enough for one of them to
// join a remote server.
func FloodJoin(ctx context.Context, lan, wan *gossip.Pool, nodeID string, log *slog.Logger) {
	backoff, failing := wait.Backoff{Min: minFloodRetry, Max: maxFloodRetry}, false
	for ctx.Err() == nil {
		lanChanged, wanChanged := lan.Changed(), wan.Changed() // before the read, so that no change is missed
		var retry <-chan time.Time
		if missing := missingFromWAN(lan.Servers(), wan.Members(), nodeID); len(missing) > 0 {
			_, err := wan.JoinMembers(ctx, missing)
			if err != nil && ctx.Err() == nil && !failing {
				log.Warn("cannot join this datacenter's servers in the WAN pool, trying again",
					"tried", addressesOf(missing), "error", err)
			}
			failing = err != nil
			retry = time.After(backoff.Next())
		} else {
			backoff.Reset()
		}
		_ = wait.Sleep(ctx, floodInterval)
		select {
		case <-ctx.Done():
		case <-lanChanged:
		case <-wanChanged:
		case <-retry:
		}
	}
}

// missingFromWAN returns the servers that are alive in the LAN pool but not in the WAN pool, with their WAN addresses.
func missingFromWAN(lan, wan []gossip.Member, self string) []gossip.Member {
	met := map[string]bool{} // by node ID
	for _, m := range wan {
		// A server that is leaving the WAN pool is about to leave the LAN pool too.
		met[m.ID] = met[m.ID] || m.Status == gossip.Leaving || m.Status == gossip.Alive && !m.Remembered
	}

	var out []gossip.Member
	for _, m := range lan {
		if m.ID == self || !m.Server || m.Status != gossip.Alive || m.Remembered || met[m.ID] {
			continue
		}

		at, err := netip.ParseAddrPort(m.Tags[TagWAN])
		if err != nil {
			continue // the tag is absent, so it takes no part
		}
		m.Addr = at.Addr()
		m.Port = at.Port()
		out = append(out, m)
	}
	return out
}

func addressesOf(members []gossip.Member) (addrs []string) {
	for _, m := range members {
		addrs = append(addrs, netip.AddrPortFrom(m.Addr, m.Port).String())
	}
	return addrs
}
