package agent

import (
	"muster/catalog/source/docker"
	"muster/catalog/source/kubernetes"
	"muster/cmd/internal/config"
	"muster/probes"
)

// buildSources adds the external systems whose services this agent copies.
func (a *Agent) buildSources(cfg *config.Config) {
	if len(cfg.Containers.Sockets()) > 0 {
		a.sources.Add(docker.NewSource(cfg.Containers, a.node, probes.AwaitExit), a.logs.Logger)
	}
	if cfg.Kubernetes.Cluster != "" && !a.copied {
		a.sources.Add(kubernetes.NewSource(cfg.Kubernetes, kubernetes.Agent{
			Node: cfg.NodeName, Datacenter: cfg.Datacenter, Snapshot: a.node.State.Snapshot, Current: a.current,
			Applier: a.applier(), Room: a.admission.CheckServices, Network: a.opts.Network,
		}), a.logs.Logger)
	}
	a.role.addSources(cfg)
}
