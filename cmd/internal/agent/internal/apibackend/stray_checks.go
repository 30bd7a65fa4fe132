package apibackend

import (
	"cmp"
	"maps"
	"slices"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/stats"
)

// explainStrayChecks marks the instances of this host whose checks probe only other instances.
func (x *Explainer) explainStrayChecks(name *api.ExplainedName) {
	cfg := x.Node.Config()
	var stray map[string]string

	for n := range name.Considered {
		c := &name.Considered[n]
		datacenter := cmp.Or(c.Datacenter, name.Datacenter, cfg.Datacenter)
		if c.ID == "" || !catalog.EqualFold(c.Node, cfg.NodeName) || !catalog.EqualFold(datacenter, cfg.Datacenter) {
			continue
		}

		if stray == nil {
			stray = x.Store.StrayChecks(x.Node.State.Snapshot(), c.Service)
		}
		c.StrayTarget = stray[c.ID]
	}
}

// addStrayChecks lists all such instances.
func (rp *Reporter) addStrayChecks(out stats.Values) {
	stray := rp.Store.StrayChecks(rp.Node.State.Snapshot(), "")

	var all []string
	for _, id := range slices.Sorted(maps.Keys(stray)) {
		all = append(all, id+" probes "+stray[id])
	}
	if len(all) > 0 {
		out.SetText(stats.StrayChecks, firstOf(all))
	}
}
