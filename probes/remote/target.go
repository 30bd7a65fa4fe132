package remote

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// target is a check that is assigned to this agent. Values are never modified.
type target struct {
	id    string // the check ID for the prober
	check *catalog.Check
	first bool // this agent is the check's first observer
}

// targetOf returns the target for a check. The ID includes the definition's index, so a result for an old definition
// never counts for a new one.
func targetOf(c *catalog.Check) target {
	return target{id: fmt.Sprintf("%s/%s#%d", catalog.Fold(c.Node), c.ID, c.DefinedIndex), check: c}
}

// definition returns the definition for the prober.
func (t *target) definition() catalog.CheckDefinition {
	d := *t.check.Definition
	d.ID, d.Name = t.id, t.check.Name
	return d
}

// probeable reports whether a definition is allowed as an external probe. Registration already validates it, but this
// agent does not rely on that.
func probeable(d *catalog.CheckDefinition) bool {
	named := *d
	named.ID = "x"
	return len(named.Validate(false)) == 0 && len(d.ValidateObserved()) == 0 && d.Kind() != catalog.KindNone && d.Kind() != catalog.KindForeign
}

// pingInterval is the interval of the ping check of an external node.
const pingInterval = 10 * time.Second

// pingCheck returns the check of an external node that asks to be probed. It starts as passing, because agents may not
// be allowed to ping.
func pingCheck(n *catalog.Node) *catalog.Check {
	d := &catalog.CheckDefinition{ICMP: n.Address, Interval: pingInterval, FailuresBeforeCritical: 3}
	return &catalog.Check{
		Node: n.Name, ID: catalog.ExternalNodeHealth, Name: "External Node Status", Status: catalog.Passing,
		Type: string(catalog.KindICMP), Interval: pingInterval.String(), Definition: d.Probe(),
	}
}

// nodeChecks returns the commands that add, update or remove the ping checks of external nodes. mine reports whether
// this agent is responsible for a check.
func nodeChecks(snap *state.Snapshot, assignedHere func(*catalog.Check) bool) []command.Command {
	var out []command.Command
	nodes, _ := snap.Nodes()
	for _, n := range nodes {
		want := n.ExternallyProbed() && !snap.HasAgent(n.Name)
		have := snap.Check(n.Name, catalog.ExternalNodeHealth)
		if !want && have == nil { // most nodes
			continue
		}
		switch ping := pingCheck(n); {
		case want && (have == nil || !have.SameProbe(ping)):
			if probeable(ping.Definition) && assignedHere(ping) {
				out = append(out, &command.Register{Node: catalog.Node{Name: n.Name}, SkipNodeUpdate: true, Checks: []*catalog.Check{ping}})
			}
		case !want && have != nil && have.Definition != nil && have.Definition.ICMP != "" && assignedHere(have):
			out = append(out, &command.Deregister{Node: n.Name, CheckID: catalog.ExternalNodeHealth})
		}
	}
	return out
}

// Policy restricts where an agent sends external probes. It denies the addresses that [catalog.RestrictedAddress]
// reports, such as loopback and link-local ones, unless they are in Networks.
type Policy struct{ Networks []netip.Prefix }

// Allow returns an error if the address must not be probed.
func (p Policy) Allow(a netip.Addr) error {
	what := catalog.RestrictedAddress(a, func(a netip.Addr) bool {
		return slices.ContainsFunc(p.Networks, func(n netip.Prefix) bool { return n.Contains(a) })
	})
	if what != "" {
		return fmt.Errorf("%v is %s and not in external_probes.allow_networks of this agent", a.Unmap().WithZone(""), what)
	}
	return nil
}
