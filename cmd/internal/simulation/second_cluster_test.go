package simulation

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"muster/catalog/stats"
	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
	"muster/contrib/testkit/memnet"
)

// joinName holds the addresses of the DNS name in retry_join.
type joinName struct{ atomic.Pointer[[]string] }

func (n *joinName) resolve(context.Context, string) (addrs []netip.Addr, _ error) {
	for _, text := range *n.Load() {
		addrs = append(addrs, netip.MustParseAddr(text))
	}
	return addrs, nil
}

// firstJoinTime is enough for each agent to end the join of its start.
const firstJoinTime = 15 * time.Second

// secondCluster gives the join name to a new cluster, and cuts a host off for a while. No agent restarts, and the clients
// keep a server, so the clusters must stay apart.
func (c *cluster) secondCluster(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil || !c.JoinByName || !c.audited || (h.Server && len(c.named("servers")) == 1) {
		return false
	}

	c.observe(firstJoinTime)
	if slices.ContainsFunc(c.named("servers"), (*host).isStillJoining) {
		return false
	}

	other := c.startStranger()
	defer c.switchOff(other)

	former := c.joinName.Swap(&[]string{other.Address})
	defer c.joinName.Store(former)

	c.drops = append(c.drops, dropRule{from: []netip.Addr{h.addr}, to: []netip.Addr{other.addr}})
	c.partition(plan.Step{At: h.Label})
	c.observe(time.Duration(s.Time))
	c.repairNetwork(s)
	c.observe(time.Duration(s.Time))

	members, err := decode[[]struct{ Name string }](other.insist("GET", "/v1/agent/members", ""))
	must(err)
	if len(members) != 1 {
		broken("two clusters stay two", "the second one has the members %v", members)
	}
	return true
}

// isStillJoining reports whether nobody in the join name has answered an agent since its start, as when the name lists only
// retired servers. Such a server follows the name to the next cluster with its gossip key, as by-hand.md warns.
func (h *host) isStillJoining() bool {
	self := parsed[struct{ Stats stats.Values }](h.demand("GET", "/v1/agent/self", ""))
	return self.Stats.Problem(stats.LAN.JoinError()).Text != ""
}

// startStranger starts the only server of another cluster, with the same datacenter and gossip key. The model does not
// know it.
func (c *cluster) startStranger() *host {
	n := c.unique()
	addr := netip.AddrFrom4([4]byte{10, 1, byte(n >> 8), byte(n)})

	h := c.newStranger(addr, c.net.AddHost(addr))
	c.launchStranger(h, object{"server": true, "bootstrap_expect": 1})
	return h
}

// newStranger returns a host of another cluster, whose agent does not run yet.
func (c *cluster) newStranger(addr netip.Addr, machine *memnet.Host) *host {
	label := fmt.Sprint("x", c.unique())
	h := &host{tally: c.tally, addr: addr, machine: machine, dir: filepath.Join(c.dir, label)}
	h.Host = model.Host{Label: label, Node: label, Datacenter: model.Home, Address: addr.String()}
	h.transport = &http.Transport{DialContext: h.dial}

	must(os.MkdirAll(h.configDir(), 0o700))
	return h
}

// launchStranger starts the agent of such a host, with this cluster's gossip key and some further settings.
func (c *cluster) launchStranger(h *host, cfg object) {
	cfg["node_name"] = h.Node
	cfg["bind_addr"] = h.Address
	if c.GossipKey {
		cfg["encrypt"] = c.gossipKey
	}
	must(os.WriteFile(filepath.Join(h.configDir(), "host.json"), []byte(jsonOf(cfg)), 0o600))

	c.launch(h)
}

// switchOff ends a host of another cluster.
func (c *cluster) switchOff(h *host) {
	c.reap(h)
	h.machine.PowerOff()
}
