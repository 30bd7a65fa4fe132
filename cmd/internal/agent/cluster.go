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

// Members returns the LAN members seen since the start, including this agent and pruned members, and a channel that is
// closed when they change.
func (a *Agent) members() ([]gossip.Member, <-chan struct{}) {
	changed := a.lan.Changed() // before the read, so that no change is missed
	known := a.lan.MembersAndPruned()
	return slices.DeleteFunc(known, func(m gossip.Member) bool { return m.Remembered }), changed
}

// ServerAddrs returns the RPC addresses of the local servers that gossip considers alive. If none is alive, it returns
// the failed ones: this agent may be the one that was cut off, and gossip is slow to recover from a partition. Servers
// with another history are left out.
func (a *Agent) servers() []string {
	own := "" // a client follows the majority of the servers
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

// LevelOf returns the newest catalog level that a server supports, or 0 if gossip does not know the server.
func (a *Agent) levelOf(id string) int {
	m, _ := a.lan.Holder(id)
	return m.Level
}

// NameOf returns the name of the member with the given node ID, or "" if there is none.
func (a *Agent) nameOf(id string) string {
	if m := a.memberByID(id); m != nil {
		return m.Name
	}
	return ""
}

func (a *Agent) memberByID(id string) *gossip.Member {
	return leader.Holders(a.lan.Members())[catalog.Fold(id)]
}

// ServerAddr returns the RPC address of a server, or "" if gossip does not consider it alive.
func (a *Agent) whereabouts(id string) string {
	m, known := a.lan.Holder(id)
	if !known || !m.Server || m.Status != gossip.Alive {
		return ""
	}
	return m.RPC.String()
}

// LeaderFromView returns the leader's address on a client. The view does not signal changes, so the channel is closed
// on membership changes instead.
func (a *Agent) leaderOfView() (string, <-chan struct{}) {
	return a.view.Status().Leader, a.lan.Changed()
}

// KnowsLeader reports whether this agent knows the leader. A client does so only while its feed is connected.
func (a *Agent) knowsLeader() bool {
	return a.forwarder.Leader() != "" && (a.view == nil || a.view.Status().Connected)
}

// IsLeader reports whether this agent is the raft leader.
func (a *Agent) isLeader() bool { return a.replica != nil && a.replica.IsLeader() }

// Ready reports whether this agent has a catalog to answer from.
func (a *Agent) ready() bool {
	if a.replica != nil {
		return a.replica.Loaded()
	}
	return a.view.Status().Ready
}

// Age returns the time since this agent's catalog was last known to be current.
func (a *Agent) age() time.Duration {
	if a.replica == nil {
		return a.view.Status().Age
	}
	return a.replica.Age()
}

// Behind returns how many entries this agent's catalog is known to lag behind the leader's.
func (a *Agent) behind() uint64 {
	if a.replica == nil {
		return a.view.Status().Behind
	}
	return a.replica.Behind()
}

// Datacenters returns the names of the datacenters that gossip knows, the local one first.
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

// RemoteServers returns the RPC addresses of a remote datacenter's live servers. It returns nil on clients, which reach
// remote datacenters through their local servers.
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
