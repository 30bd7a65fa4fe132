package agent

import (
	"context"
	"time"

	"muster/cmd/internal/config"
	"muster/consensus/leader"
)

// looksAround reports whether a server that makes a cluster alone first asks the agents it is to join. If there is a
// cluster, it belongs to that one: its configuration was copied, or its disk was lost.
func looksAround(cfg *config.Config) bool {
	return cfg.Bootstrap && !cfg.DevMode && len(cfg.Gossip.LAN.Join) > 0
}

// founders is how many servers make a cluster once they have met, 0 if this agent has no part in that.
func founders(cfg *config.Config) int {
	if looksAround(cfg) {
		return 1
	}
	return cfg.BootstrapExpect
}

// lookTime bounds how long a server looks for a cluster before it makes one alone.
const lookTime = 5 * time.Second

// startFounder makes a cluster when enough servers have met. Gossip runs by then.
func (a *Agent) startFounder() {
	cfg := a.config()
	if founders(cfg) == 0 {
		return
	}
	f := &leader.Founder{
		ID: a.id, Expect: founders(cfg), Replica: a.replica, Members: a.members,
		Promises: &a.promises, Ask: a.forwarder.Promise, Logger: a.logs.With("component", "cluster"),
	}
	a.background("founder", func(ctx context.Context) {
		if looksAround(cfg) && !a.replica.HasState() {
			look, cancel := context.WithTimeout(ctx, lookTime)
			_, _ = a.lan.Join(look, a.discovery.addresses(look, cfg.Gossip.LAN.Join)) // the join in the background tells why nobody answers
			cancel()
		}
		f.Run(ctx)
	})
}
