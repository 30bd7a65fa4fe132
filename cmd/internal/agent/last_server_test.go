package agent

import (
	"context"
	"fmt"
	"testing"
	"time"

	"muster/cmd/internal/config"
	"muster/consensus/gossip"
)

// The last server of a datacenter leaves within the time that a signal allows, while clients are alive. Remote
// datacenters see that it left, and its clients find it again after a restart.
func TestLastServerLeaves(t *testing.T) {
	t.Parallel()
	dc1 := setup{dc: "dc1"}.startCluster(t, nil, 1, 0)
	dc2 := setup{dc: "dc2", tweak: func(cfg *config.Config) {
		cfg.Gossip.WAN.Timing = gossip.WANTiming() // WAN gossip is slow
	}}.startCluster(t, nil, 1, 1)
	dc1.joinWAN(dc2)
	last := dc2.by["s1"]
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	if err := last.Leave(ctx); err != nil {
		t.Error(err)
	}
	if err := last.Close(); err != nil {
		t.Error(err)
	}
	last.dead = true
	dc1.await("it left", func() error {
		for _, m := range dc1.by["s1"].node.WAN.Members() {
			if m.ID == last.node.ID && m.Status != gossip.Left {
				return fmt.Errorf("%+v", m)
			}
		}
		return nil
	})
	again := last.setup
	again.join, again.after = nil, last
	back := again.start(t)
	dc2.by["s1"] = back
	dc2.settled()
}
