package gossip

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
)

// errNewAddress is wrapped by the error for an address that a joinGuard has refused.
var errNewAddress = errors.New("is new in retry_join, and may be of another cluster")

// joinGuard keeps a server that has its cluster from following a name in retry_join to strangers.
//
// A restarted server finds its cluster by its saved members. If the name lists only retired servers, its join goes on
// failing, perhaps for months. When the name then passes to another cluster with the same gossip key, a join would merge
// the two. The addresses that the name had before stay allowed, because a server with the data may start late there.
type joinGuard struct {
	pool    *Pool
	settled bool                    // lasts through a loss of the leader
	tried   map[netip.AddrPort]bool // the addresses from before the server was settled

	hasRefused bool // in any attempt so far
}

// join is one attempt of JoinForever.
func (g *joinGuard) join(ctx context.Context, addrs []string) (int, error) {
	var refused []string
	admit := func(at netip.AddrPort) error {
		if !g.settled {
			g.tried[at] = true
		}
		if g.tried[at] || g.pool.knowsAddr(at) {
			return nil
		}

		g.hasRefused = true
		refused = append(refused, at.String())
		return fmt.Errorf("%s %w. If it belongs here, run `muster join %s`", at, errNewAddress, at)
	}

	answered, err := g.pool.joinAdmitted(ctx, addrs, admit)
	if err != nil || len(refused) == 0 {
		return answered, err
	}

	// A known address has answered, so the list is not stale. This attempt is the last, and must reach the others too.
	more, _ := g.pool.Join(ctx, refused) // one answer makes a join succeed
	return answered + more, nil
}

// knowsAddr reports whether an address is a member's, or has answered a join. Behind NAT, the two differ.
func (p *Pool) knowsAddr(at netip.AddrPort) bool {
	if _, ok := p.joinedAt.Load(at); ok {
		return true
	}

	isThere := func(m Member) bool { return netip.AddrPortFrom(m.Addr, m.Port) == at }
	return slices.ContainsFunc(p.MembersAndPruned(), isThere)
}

// isSettled reports whether this agent is a server that is with its cluster, although its join has failed.
//
// A leader alone is no proof. A rebuilt server with bootstrap leads at once, and must still meet the servers that have
// the data. Such a server knows no other server, not even one that has left.
func (p *Pool) isSettled() bool {
	if !p.cfg.Server || p.cfg.HasLeader == nil || !p.cfg.HasLeader() {
		return false
	}

	return slices.ContainsFunc(p.MembersAndPruned(), func(m Member) bool { return m.Server && m.ID != p.cfg.ID })
}
