package gossip

import (
	"fmt"
	"net/netip"
	"slices"
)

// joinGuard keeps a server that has its cluster from following a name in retry_join to strangers.
//
// A restarted server finds its cluster by its saved members. If the name lists only retired servers, its join goes on
// failing, perhaps for months. When the name then passes to another cluster with the same gossip key, a join would merge
// the two. The addresses that the name had before stay allowed, because a server with the data may start late there.
type joinGuard struct {
	pool    *Pool
	settled bool                    // lasts through a loss of the leader
	tried   map[netip.AddrPort]bool // the addresses from before the server was settled
}

// admit returns an error if an attempt must leave out an address.
func (g *joinGuard) admit(at netip.AddrPort) error {
	if !g.settled {
		g.tried[at] = true
	}

	isThere := func(m Member) bool { return netip.AddrPortFrom(m.Addr, m.Port) == at }
	if g.tried[at] || slices.ContainsFunc(g.pool.MembersAndPruned(), isThere) {
		return nil
	}

	return fmt.Errorf("%[1]s is new in retry_join, and may be of another cluster. If it belongs here, run `muster join %[1]s`", at)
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
