package doctor

import (
	"context"
	"maps"
	"net"
	"os"
	"slices"

	"muster/catalog/api"
	"muster/consensus/certs"
	"muster/consensus/enroll"
	"muster/consensus/gossip"
)

const seeSecondCluster = `see "A rebuilt server has founded a second cluster" in fix/runbook.md`

// ofOtherCluster marks a member whose gossip key differs because its CA does too. Only doctor finds that out.
const ofOtherCluster gossip.Mismatch = "it belongs to another cluster, with its own CA"

// trustingHost returns this host with its CAs. It has none unless it has enrolled and this user may read them. The
// certificates check reports files that cannot be read.
func (c *agentInfo) trustingHost() enroll.Host {
	h := enroll.Host{Dial: new(net.Dialer).DialContext}
	if c.local && c.cfg != nil && c.enrolled() {
		text, _ := os.ReadFile(c.cfg.TLS.RPC.CAFile)
		h.CAs, _ = certs.Parse(text)
	}
	return h
}

// markOtherClusters returns a copy of members, in which the servers that have another gossip key and another CA have the
// mismatch ofOtherCluster. foreignCAs is [enroll.Host.ForeignCAs].
func markOtherClusters(ctx context.Context, members []api.AgentMember, foreignCAs func(context.Context, []string) []string) []api.AgentMember {
	members = slices.Clone(members)

	var suspects []*api.AgentMember
	var ports []string
	for i, m := range members {
		if isServer(m) && gossip.Mismatch(m.Tags[api.TagMismatch]) == gossip.OtherKey {
			suspects = append(suspects, &members[i])
			ports = append(ports, net.JoinHostPort(m.Addr, m.Tags["port"]))
		}
	}

	ctx, cancel := context.WithTimeout(ctx, dialTimeout/2) // the check may have spent dialTimeout already
	defer cancel()

	for i, ca := range foreignCAs(ctx, ports) {
		if ca != "" {
			suspects[i].Tags = maps.Clone(suspects[i].Tags)
			suspects[i].Tags[api.TagMismatch] = string(ofOtherCluster)
		}
	}
	return members
}

// checkFormerCluster looks at a second cluster from its own side.
func checkFormerCluster(c *agentInfo, members []api.AgentMember) []Finding {
	if !c.enrolled() || !c.settings.ServerMode {
		return nil
	}

	values, _ := c.ask.metrics() // without them there is no evidence
	refused := func(pool string) bool {
		n, _ := metricValue(values, "muster_gossip_refused_total", map[string]string{"pool": pool, "reason": "key"})
		return n > 0
	}
	return evaluateFormerCluster(members, refused("lan"), refused("wan"))
}

// evaluateFormerCluster warns an only server that has refused gossip with another key. The cluster that it was part of before
// a rebuild keeps calling its address. If it has clients, one of those may just have an old key. Then only the WAN pool
// counts, which clients do not use.
func evaluateFormerCluster(members []api.AgentMember, refusedLAN, refusedWAN bool) []Finding {
	servers := 0
	for _, m := range members {
		if isServer(m) {
			servers++
		}
	}

	called := refusedWAN || (refusedLAN && len(members) == 1)
	if servers != 1 || !called {
		return nil
	}
	return warn("if this host was rebuilt, enroll no host here and copy no key: "+seeSecondCluster,
		"this is the only server, and agents with another gossip key have called it since its start: "+
			"another cluster may know this address. The log names them")
}
