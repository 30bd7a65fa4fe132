package config

import (
	"net/netip"

	"muster/catalog"
)

// ExternalProbes is what this agent probes on behalf of others: targets without an agent,
// and checks that ask for several observers.
type ExternalProbes struct {
	Enabled       bool           `key:"enabled"`
	AllowNetworks []netip.Prefix `key:"allow_networks"`        // of those that are refused otherwise; see [muster/probes/remote.Policy]
	MaxTargets    int            `key:"max_targets" least:"1"` // checks at once
}

const defaultExternalTargets = 1000

func (b *builder) external() {
	if _, taken := b.cfg.NodeMeta[catalog.MetaObserves]; taken {
		b.problem("node_meta."+catalog.MetaObserves, "is for this agent to set; see external_probes.enabled")
	}
}
