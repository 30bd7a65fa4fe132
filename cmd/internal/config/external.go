package config

import (
	"net/netip"

	"muster/catalog"
)

// ExternalProbes configures probes of other nodes' checks: targets without an agent, and checks with several observers.
type ExternalProbes struct {
	Enabled       bool           `key:"enabled"`
	AllowNetworks []netip.Prefix `key:"allow_networks"`        // exceptions to the denied networks; see [muster/probes/remote.Policy]
	MaxTargets    int            `key:"max_targets" least:"1"` // the most checks that this agent takes
}

const defaultExternalTargets = 1000

func (b *builder) external() {
	if _, taken := b.cfg.NodeMeta[catalog.MetaObserves]; taken {
		b.problem("node_meta."+catalog.MetaObserves, "is for this agent to set; see external_probes.enabled")
	}
}
