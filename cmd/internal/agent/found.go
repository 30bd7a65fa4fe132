package agent

import (
	"context"
	"time"

	"muster/cmd/internal/config"
	"muster/consensus/leader"
)

// joinsBeforeBootstrap reports whether a server with bootstrap set first tries its join addresses. If it finds a
// cluster, it joins that one: its configuration was copied, or it has lost its disk.
func looksAround(cfg *config.Config) bool {
	return cfg.Bootstrap && !cfg.DevMode && len(cfg.Gossip.LAN.Join) > 0
}

// bootstrapExpect returns how many servers must meet to bootstrap a cluster, or 0 if this agent takes no part in that.
func founders(cfg *config.Config) int {
	if looksAround(cfg) {
		return 1
	}
	return cfg.BootstrapExpect
}

// bootstrapJoinTimeout limits how long a server looks for a cluster before it bootstraps alone.
const lookTime = 5 * time.Second

// startBootstrap bootstraps a cluster once enough servers have met. Gossip must be running.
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
			_, _ = a.lan.Join(look, a.discovery.addresses(look, cfg.Gossip.LAN.Join)) // the background join logs failures
			cancel()
		}
		f.Run(ctx)
	})
}
