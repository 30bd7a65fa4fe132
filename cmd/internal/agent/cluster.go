package agent

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/consensus/gossip"
	"muster/consensus/leader"
)

// members returns who gossip has met in this datacenter, this agent and those that were pruned included, and a
// channel that is closed when that changes.
func (a *Agent) members() ([]gossip.Member, <-chan struct{}) {
	changed := a.lan.Changed() // first, so that no change is missed
	known := a.lan.MembersAndPruned()
	return slices.DeleteFunc(known, func(m gossip.Member) bool { return m.Remembered }), changed
}

// servers returns the server ports of this datacenter's servers that gossip thinks alive.
// If none is alive, it returns those that failed: the agent that cannot be
// reached may be this one, and after a cut it takes gossip a while to find the others. Servers with other data are left out.
func (a *Agent) servers() []string {
	own := "" // a client goes with most servers
	if a.replica != nil {
		own = historyID(a.state.Snapshot())
	}
	known := slices.DeleteFunc(a.lan.Members(), func(m gossip.Member) bool {
		return !m.Server || !m.RPC.IsValid() || m.Status != gossip.Alive && m.Status != gossip.Failed
	})
	known = sameHistory(known, own)
	if slices.ContainsFunc(known, isAlive) {
		known = slices.DeleteFunc(known, func(m gossip.Member) bool { return !isAlive(m) })
	}
	var ports []string
	for _, m := range known {
		ports = append(ports, m.RPC.String())
	}
	return ports
}

func isAlive(m gossip.Member) bool { return m.Status == gossip.Alive }

// levelOf returns the newest level of the catalog's rules that the server with an id knows, 0 if gossip has not met it.
func (a *Agent) levelOf(id string) int {
	m, _ := a.lan.Holder(id)
	return m.Level
}

// nameOf returns the name of the member with an id, "" if there is none.
func (a *Agent) nameOf(id string) string {
	if m := a.memberByID(id); m != nil {
		return m.Name
	}
	return ""
}

func (a *Agent) memberByID(id string) *gossip.Member {
	return leader.Holders(a.lan.Members())[catalog.Fold(id)]
}

// whereabouts returns the server port of the server with an id, "" if gossip does not hear it.
func (a *Agent) whereabouts(id string) string {
	m, known := a.lan.Holder(id)
	if !known || !m.Server || m.Status != gossip.Alive {
		return ""
	}
	return m.RPC.String()
}

// leaderOfView is who leads as far as a client knows. What it knows comes from its
// view, which tells of no change by itself.
func (a *Agent) leaderOfView() (string, <-chan struct{}) {
	return a.view.Status().Leader, a.lan.Changed()
}

// knowsLeader reports whether this agent knows who leads. A client knows it only while a server feeds it.
func (a *Agent) knowsLeader() bool {
	return a.forwarder.Leader() != "" && (a.view == nil || a.view.Status().Connected)
}

// isLeader reports whether this agent leads.
func (a *Agent) isLeader() bool { return a.replica != nil && a.replica.IsLeader() }

// ready reports whether this agent has a catalog to answer from.
func (a *Agent) ready() bool {
	if a.replica != nil {
		return a.replica.Loaded()
	}
	return a.view.Status().Ready
}

// age is how long ago this agent's catalog was last known to be current.
func (a *Agent) age() time.Duration {
	if a.replica == nil {
		return a.view.Status().Age
	}
	return a.replica.Age()
}

// behind is by how many entries this agent's catalog is behind the leader's, as far as it has heard.
func (a *Agent) behind() uint64 {
	if a.replica == nil {
		return a.view.Status().Behind
	}
	return a.replica.Behind()
}

// datacenters returns the names of all known datacenters, this one first.
func (a *Agent) datacenters() []string {
	own := a.config().Datacenter
	names := []string{own}
	know := func(name string) {
		if name = catalog.Fold(name); name != catalog.Fold(own) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	switch {
	case a.wan != nil:
		for _, m := range a.wan.Members() {
			if m.Status != gossip.Left {
				know(m.Datacenter)
			}
		}
	case a.replica == nil:
		for _, m := range a.lan.Members() {
			if m.Server && m.Status != gossip.Left {
				for _, name := range strings.Fields(m.Tags[tagDatacenters]) {
					know(name)
				}
			}
		}
	}
	slices.SortFunc(names[1:], cmp.Compare[string])
	return names
}

// remoteServers returns the server ports of another datacenter's servers that gossip
// thinks alive. Servers alone know; clients follow other datacenters through theirs.
func (a *Agent) remoteServers(dc string) []string {
	if a.wan == nil {
		return nil
	}
	var out []string
	for _, m := range a.wan.Members() {
		if m.Server && m.Status == gossip.Alive && m.RPC.IsValid() && catalog.EqualFold(m.Datacenter, dc) {
			out = append(out, m.RPC.String())
		}
	}
	return out
}
