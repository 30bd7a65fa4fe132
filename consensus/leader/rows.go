package leader

import (
	"net/netip"

	"muster/catalog"
	"muster/catalog/command"
	"muster/consensus/gossip"
)

// rows returns the commands that bring a member's catalog rows up to date.
func (s *clusterState) rows(m *gossip.Member) []command.Command {
	node := s.catalog.Node(m.Name)
	otherID := node != nil && node.ID != "" && !catalog.EqualFold(node.ID, m.ID)
	switch m.Status {
	case gossip.Alive:
		var out []command.Command
		if otherID {
			out = append(out, s.freeName(node))
		}
		health := aliveCheck(m.Name)
		switch {
		case s.clientsReconnected && m.Tags[TagNoServer] == "1":
			health = outdatedCheck(m.Name)
		case !otherID && s.awaitsSync(m):
			health = unsyncedCheck(m.Name)
		}
		if otherID || !s.registered(m, node, health) {
			keep := node != nil && !otherID && node.ID != "" && node.Address == m.Addr.String()
			out = append(out, registration(m, s.datacenter, s.version, health, keep))
		}
		return out
	case gossip.Failed:
		if node == nil || otherID {
			return nil
		}
		if health := s.catalog.Check(m.Name, catalog.SerfHealth); health == nil || !health.SameAs(deadCheck(node.Name)) {
			return []command.Command{failure(node)}
		}
	case gossip.Left:
		if node != nil && !otherID {
			return []command.Command{&command.Deregister{Node: node.Name}}
		}
	}
	return nil
}

// freeName frees a node's name for a member with another ID. Gossip allows that only when the former owner is dead. A
// node copied from Consul is kept under another name.
func (s *clusterState) freeName(node *catalog.Node) command.Command {
	if aside := node.Aside(); node.Copied() && s.catalog.Node(aside.Name) == nil {
		return &command.Register{Node: aside}
	}
	return &command.Deregister{Node: node.Name}
}

// registered reports whether a live member's rows are up to date.
func (s *clusterState) registered(m *gossip.Member, node *catalog.Node, want *catalog.Check) bool {
	if node == nil || node.ID == "" || node.Address != m.Addr.String() {
		return false
	}
	health, as := s.catalog.Check(m.Name, catalog.SerfHealth), *want
	as.Node = node.Name
	if health == nil || !health.SameAs(&as) {
		return false
	}
	have := s.catalog.Instance(m.Name, catalog.ServersService)
	if !m.Server {
		return have == nil
	}
	server := serverInstance(m, s.version)
	server.Node = node.Name
	return have != nil && have.SameAs(server)
}

// awaitsSync reports whether a member that had failed is alive again, but has not yet updated its service rows. A
// member whose check still passes is left alone: it was back before anyone noticed, and its own report is as fast as
// the leader's.
func (s *clusterState) awaitsSync(m *gossip.Member) bool {
	name := m.Name
	if n := s.catalog.NodeByID(m.ID); n != nil {
		name = n.Name // the agent may have been renamed before its rows were
	}
	health := s.catalog.Check(name, catalog.SerfHealth)
	if m.Tags[TagSynced] == "1" || health == nil || health.Status != catalog.Critical {
		return false
	}
	for _, i := range s.catalog.InstancesOn(name) {
		if i.ID != catalog.ServersService {
			return true
		}
	}
	return false
}

// registration returns the leader's registration of a member. The agent owns the rest of its node row, so keep leaves
// an existing row unchanged.
func registration(m *gossip.Member, datacenter, version string, health *catalog.Check, keep bool) *command.Register {
	r := &command.Register{
		Node:           memberNode(m, datacenter),
		SkipNodeUpdate: keep,
		Checks:         []*catalog.Check{health},
	}
	if m.Server {
		r.Instance = serverInstance(m, version)
	}
	return r
}

func memberNode(m *gossip.Member, datacenter string) catalog.Node {
	return catalog.Node{
		ID: m.ID, Name: m.Name, Address: m.Addr.String(), Datacenter: datacenter, TaggedAddresses: taggedAddresses(m.Addr),
	}
}

// serverInstance returns a server's instance of the service "consul". version is the Consul version that is reported to
// clients.
func serverInstance(m *gossip.Member, version string) *catalog.Instance {
	return &catalog.Instance{
		ID: catalog.ServersService, Name: catalog.ServersService, Node: m.Name, Port: int(m.RPC.Port()),
		Meta: map[string]string{
			"version": version, "muster": m.Build,
			"raft_version": "3", "serf_protocol_current": "2", "serf_protocol_min": "1", "serf_protocol_max": "5", // the values of Consul's servers
		},
		Weights: catalog.DefaultWeights,
	}
}

func aliveCheck(node string) *catalog.Check {
	return serfHealth(node, catalog.Passing, "Agent alive and reachable")
}

func outdatedCheck(node string) *catalog.Check {
	return serfHealth(node, catalog.Passing, catalog.NoServerOutput)
}

func unsyncedCheck(node string) *catalog.Check {
	return serfHealth(node, catalog.Critical, "Agent is back and has not reported its services yet")
}

func deadCheck(node string) *catalog.Check {
	return serfHealth(node, catalog.Critical, "Agent not live or unreachable")
}

func serfHealth(node string, status catalog.Status, output string) *catalog.Check {
	return &catalog.Check{Node: node, ID: catalog.SerfHealth, Name: "Serf Health Status", Status: status, Output: output}
}

// failure marks a node as dead.
func failure(node *catalog.Node) command.Command {
	return &command.Register{Node: *node, SkipNodeUpdate: true, Checks: []*catalog.Check{deadCheck(node.Name)}}
}

// planUnknownNodes handles nodes that have a serfHealth check, and so once had an agent, but that gossip does not know.
func (s *clusterState) planUnknownNodes(d *plan, members map[string]*gossip.Member) {
	nodes, _ := s.catalog.Nodes()
	for _, n := range nodes {
		health := s.catalog.Check(n.Name, catalog.SerfHealth)
		if members[catalog.Fold(n.Name)] != nil || health == nil {
			continue
		}
		since, noted := s.missing[catalog.Fold(n.Name)]
		d.wait = true
		switch gone := s.now.Sub(since); {
		case noted && gone >= missingIsGone:
			d.commands = append(d.commands, &command.Deregister{Node: n.Name})
		case noted && (gone >= missingIsFailed || s.gossipConverged) && health.Status != catalog.Critical:
			d.commands = append(d.commands, failure(n))
		}
	}
}

// taggedAddresses returns a member's address under the keys that Consul's clients use.
func taggedAddresses(a netip.Addr) map[string]string {
	family, text := "_ipv4", a.String()
	if !a.Unmap().Is4() {
		family = "_ipv6"
	}
	return map[string]string{"lan": text, "lan" + family: text, "wan": text, "wan" + family: text}
}
