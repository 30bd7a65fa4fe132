package agent

import (
	"maps"
	"strconv"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/restartstate"
	"muster/catalog/state"
	"muster/cmd/internal/config"
	"muster/probes"
	"muster/probes/remote"
)

// buildObserver makes what looks at checks of other nodes. Its probes are apart from
// those of this agent's own checks, which they must not hold up, and go only where policy lets them.
func (a *Agent) buildObserver(cfg *config.Config) error {
	seen, err := restartstate.Open(under(cfg.DataDir, "observer"), restartstate.Life("/proc"), a.logs.With("component", "observer"))
	if err != nil {
		return err
	}
	a.closers.add("observer's journal", seen.Close)
	policy := remote.Policy{Networks: cfg.ExternalProbes.AllowNetworks}
	prober := probes.New(probes.Config{
		Report: func(id string, s catalog.Status, output string, seen time.Time) error {
			if a.config().DiscardCheckOutput {
				output = ""
			}
			return a.observer.Report(id, s, output, seen)
		},
		Blind: func(id, reason string) { a.observer.Blind(id, reason) },
		Allow: policy.Allow, Snapshot: a.state.Snapshot, Node: cfg.NodeName, MaxConcurrent: externalConcurrent,
		Current: a.current, Journal: seen,
		Logger: a.logs.With("component", "external probes"), Metrics: a.metrics.Checks,
	})
	a.closers.add("external probes", func() error { prober.Close(); return nil })
	a.observer = remote.New(remote.Config{
		Node: cfg.NodeName, Prober: prober, Applier: ownApplier{a}, Permit: a.foreseeRefusal, Snapshot: a.state.Snapshot,
		UpdateInterval: cfg.CheckUpdateInterval, Journal: seen,
		Logger: a.logs.With("component", "observer"), Metrics: a.metrics.Observers,
	})
	return nil
}

// foreseeRefusal returns why the servers would refuse a command with the agent's token. If this agent does not know the token, it
// leaves the decision to them.
func (a *Agent) foreseeRefusal(snap *state.Snapshot, c command.Command) error {
	if a.access == nil || a.access.settings.ReportOnly {
		return nil
	}
	if who, err := a.access.resolver.Resolve(snap.ACL(), a.access.secret(""), time.Now()); err == nil {
		return state.Authorize(c, snap, who)
	}
	return nil
}

// externalConcurrent is how many probes for others run at once.
const externalConcurrent = 128

// nodeMeta is the meta of this node's row: what its operator set, and whether it observes for others.
func nodeMeta(cfg *config.Config) map[string]string {
	meta := map[string]string{"consul-version": cfg.HTTP.ConsulVersion, "consul-network-segment": ""}
	maps.Copy(meta, cfg.NodeMeta)
	if cfg.ExternalProbes.Enabled {
		meta[catalog.MetaObserves] = strconv.Itoa(cfg.ExternalProbes.MaxTargets)
	}
	return meta
}
