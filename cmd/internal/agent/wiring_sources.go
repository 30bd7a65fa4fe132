package agent

import (
	"muster/catalog/source/consul"
	"muster/catalog/source/docker"
	"muster/cmd/internal/config"
	"muster/probes"
)

// buildSources adds the external systems whose services this agent copies.
func (a *Agent) buildSources(cfg *config.Config) {
	if len(cfg.Containers.Sockets()) > 0 {
		a.sources.Add(docker.NewSource(cfg.Containers, a.node, probes.AwaitExit), a.logs.Logger)
	}
	if cfg.Server {
		a.sources.Add(consul.NewSource(a.node, a.node.Replica, cfg.Datacenter, func() consul.Settings { return a.config().Consul }), a.logs.Logger)
	}
}
