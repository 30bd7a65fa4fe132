package rpc

import (
	"context"
	"errors"
	"io"
	"testing"

	"muster/catalog"
	"muster/catalog/view"
)

// The client follows the first of its three servers, and would try the third one last.
func TestFeedMovesToTheLeader(t *testing.T) {
	noQuorum := faults{index: func(context.Context) error { return catalog.Errorf(catalog.Unavailable, "no quorum") }}

	for _, tc := range []struct {
		name    string
		prepare func(c *cluster, own, leader *node)
		moves   bool
	}{
		{name: "its server knows the leader", prepare: func(*cluster, *node, *node) {}},
		{name: "its server cannot be asked", prepare: func(_ *cluster, own, _ *node) { own.die() }, moves: true},
		{name: "its server knows no leader", prepare: func(_ *cluster, own, _ *node) { own.server.cfg.Member = leaderless{own} }, moves: true},
		{name: "its server leads", prepare: func(c *cluster, own, _ *node) { c.lead(own.addr) }},
		{name: "nobody leads", prepare: func(c *cluster, _, _ *node) { c.lead("") }},
		{name: "the leader has no quorum", prepare: func(_ *cluster, own, leader *node) { own.die(); leader.fault(noQuorum) }},
		{name: "the leader is dead", prepare: func(_ *cluster, own, leader *node) { own.die(); leader.die() }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
				f := c.agent(nil)
				servers := c.ranked(f)
				own, leader := servers[0], servers[2]
				c.lead(leader.addr)
				follower := open(t, f, "")
				defer follower.Close()

				tc.prepare(c, own, leader)
				f.MoveFeedToLeader(t.Context())
				if moves := follower.moved.Load(); moves != tc.moves {
					t.Fatalf("the feed moves: %t, want %t", moves, tc.moves)
				}
				if !tc.moves {
					return
				}

				if _, err := io.Copy(io.Discard, follower); !errors.Is(err, view.ErrBetterServer) {
					t.Errorf("the feed ends with %v, want %v", err, view.ErrBetterServer)
				}
				next := open(t, f, "")
				defer next.Close()
				if next.Server() != leader.addr {
					t.Errorf("the next feed comes from %s, want %s", next.Server(), leader.addr)
				}
			})
		})
	}
}

func TestFeedDoesNotReturnToTheStaleServerIfTheLeaderFails(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
		f := c.agent(nil)
		servers := c.ranked(f)
		stale, healthy, leader := servers[0], servers[1], servers[2]
		c.lead(leader.addr)
		follower := open(t, f, "")
		defer follower.Close()

		stale.server.cfg.Member = leaderless{stale}
		f.MoveFeedToLeader(t.Context())
		if !follower.moved.Load() {
			t.Fatal("the feed stays at the stale server")
		}
		leader.die()

		next := open(t, f, "")
		defer next.Close()
		if next.Server() != healthy.addr {
			t.Errorf("the next feed comes from %s, want %s; the stale server is %s", next.Server(), healthy.addr, stale.addr)
		}
	})
}

func TestSearchForTheLeaderDoesNotBlockLaterDials(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		f := c.agent(nil)
		other := c.ranked(f)[1]
		c.lead("")
		follower := open(t, f, "")
		defer follower.Close()

		other.die()
		f.MoveFeedToLeader(t.Context())
		if err := f.conns.lastFailure("", other.addr); err != nil {
			t.Errorf("the search has recorded a failed dial: %v", err)
		}
	})
}
