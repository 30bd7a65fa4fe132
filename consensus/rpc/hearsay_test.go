package rpc

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

func TestTheLastErrorNamesAMissingLeader(t *testing.T) {
	const dead = "127.0.0.1:1"

	for _, tt := range []struct {
		name     string
		leader   string // as the live servers know it
		reaches  string // which servers the agent knows: "live", "dead" or "both"
		isServer bool
		noLeader bool
	}{
		{name: "a client whose servers know no leader", reaches: "live", noLeader: true},
		{name: "a client that also tries a dead server", reaches: "both", noLeader: true},
		{name: "the only server that is left", reaches: "dead", isServer: true, noLeader: true},
		{name: "a client that reaches no server", reaches: "dead"},
		{name: "a client whose servers name a leader that it cannot reach", leader: dead, reaches: "live"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
				c.lead(tt.leader)
				live := c.nodes[0].addr
				servers := map[string][]string{"live": {live}, "dead": {dead}, "both": {live, dead}}[tt.reaches]

				var self *node
				if tt.isServer {
					self = c.nodes[1]
				}
				f := c.agent(self, func(cfg *ForwarderConfig) { cfg.Servers = func() []string { return servers } })

				// The timeout decides which server gets the last attempt.
				for timeout := time.Second; timeout < 4*time.Second; timeout += 170 * time.Millisecond {
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					_, err := f.Apply(ctx, set("k"))
					cancel()
					if !errors.Is(err, command.ErrNothingWritten) || catalog.CodeOf(err) != catalog.Unavailable {
						t.Fatalf("a write fails with %v, want that nothing was written", err)
					}
					if strings.HasPrefix(err.Error(), "nothing was written: no leader") != tt.noLeader {
						t.Fatalf("a write fails with %q; should it name the missing leader: %t", err, tt.noLeader)
					}
				}

				_, err := f.Read(t.Context(), catalog.Default)
				if err == nil || strings.HasPrefix(err.Error(), "no leader") != tt.noLeader {
					t.Errorf("a read fails with %q; should it name the missing leader: %t", err, tt.noLeader)
				}
			})
		})
	}
}
