package agent

import (
	"muster/catalog/source/docker"
	"muster/cmd/internal/config"
	"muster/probes"
)

// buildSources adds the external systems whose services this agent copies.
func (a *Agent) buildSources(cfg *config.Config) {
	if len(cfg.Containers.Sockets()) > 0 {
		a.sources.Add(docker.NewSource(cfg.Containers, a.node, probes.AwaitExit), a.logs.Logger)
	}
	a.role.addSources(cfg)
}
