package simulation

import (
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// The steps here follow servers.md, backups.md and recovery.md. Most need a cluster that has just passed an audit, as the manual does.

func (c *cluster) transfer(s plan.Step) bool {
	h := c.homeAgent(s.At)
	if h == nil {
		return false
	}
	c.disturbed()
	c.log.note("%v", h.call("POST", "/v1/operator/raft/transfer-leader", ""))
	c.world.Election()
	return true
}

func (c *cluster) leave(s plan.Step) bool {
	h := c.homeAgent(s.At)
	if h == nil || h.Server {
		return false
	}
	c.leaveAndStop(h)
	return true
}

func (c *cluster) leaveAndStop(h *host) {
	calm := c.mustSucceed(h)
	r := h.call("PUT", "/v1/agent/leave", "")
	if r.status == http.StatusOK {
		select {
		case <-h.agent.Done():
		case <-time.After(time.Minute):
			broken("an agent can leave a healthy cluster", "%s does not stop", h.Label)
		}
	} else if c.audited {
		broken("an agent can leave a healthy cluster", "%s: %v", h.Label, r)
	}
	c.stopAgent(h, "stop")
	if c.world.Forgotten(h.Label); calm && r.status == http.StatusOK {
		c.world.Removed(h.Label)
	}
}

// configure changes the settings of a client, or of all servers.
func (c *cluster) configure(s plan.Step) bool {
	h := c.calmAgent(s.At)
	if h == nil || !c.world.AllCurrent() {
		return false
	}
	name, hosts := h.Label, []*host{h}
	if h.Server {
		name, hosts = "servers", c.named("servers,r1")
		c.world.Election() // servers refuse transfers until the leader has written its settings
	}
	c.Settings[name] = s.Settings
	for _, h := range hosts {
		h.Settings = s.Settings
		if c.writeConfig(h); h.agent != nil {
			h.demand("PUT", "/v1/agent/reload", "")
			c.world.Reloaded(h.Host)
		}
	}
	return true
}

// canRestartAs reports whether a host may return with another address or name. A server needs a majority without it.
func (c *cluster) canRestartAs(h *host) bool {
	return h != nil && h.Datacenter == model.Home && (!h.Server || c.canLoseData(h))
}

func (c *cluster) move(s plan.Step) bool {
	h := c.calmAgent(s.At)
	if !c.canRestartAs(h) {
		return false
	}
	c.votersKnown = c.votersKnown && !h.Server
	c.stopAgent(h, "stop")
	h.machine.PowerOff()
	h.addr = netip.AddrFrom4([4]byte{10, 0, 8, byte(c.unique())})
	h.Address, h.machine, h.powered = h.addr.String(), c.net.AddHost(h.addr), false
	for _, other := range c.hosts {
		c.writeConfig(other)
	}
	c.startAgent(h)
	return true
}

func otherName(label string) string { return label + "b" }

func (c *cluster) rename(s plan.Step) bool {
	h := c.calmAgent(s.At)
	if !c.canRestartAs(h) || !c.audited || c.Enrolled {
		return false
	}
	c.stopWorkload() // its sessions name the nodes
	c.stopAgent(h, "stop")
	h.Node = map[string]string{h.Label: otherName(h.Label), otherName(h.Label): h.Label}[h.Node]
	c.snapshot = nil // its node could outlast a host that loses its ID
	c.writeConfig(h)
	c.startAgent(h)
	return c.heal(s)
}

func (c *cluster) exclude(s plan.Step) bool {
	h := c.calmAgent(s.At)
	if h == nil || !c.Remote {
		return false
	}
	r := h.callHome("PUT", fmt.Sprint("/v1/operator/datacenter/maintenance?name=", model.Remote, "&enable=", !s.Off), "")
	c.world.Excluded(c.accepted(h, r, false), !s.Off)
	return true
}

func (c *cluster) lift(s plan.Step) bool {
	h := c.homeAgent(s.At)
	if h == nil {
		return false
	}
	r := h.call("PUT", "/v1/operator/brake/lift?service="+model.GuardedService, "")
	c.world.Lifted(r.outcome())
	return r.status != http.StatusNotFound
}

// rotateKey replaces the gossip key. Nobody may notice.
func (c *cluster) rotateKey(s plan.Step) bool {
	h := c.homeAgent(s.At)
	if h == nil || !c.audited || !c.GossipKey {
		return false
	}
	const path = "/v1/operator/keyring"
	type pool struct {
		Keys     map[string]int
		NumNodes int
	}
	old := parsed[[]pool](h.demand("GET", path, ""))[0].Keys
	c.gossipKey = gossipKey(c.unique())
	for _, method := range []string{"POST", "PUT"} {
		h.demand(method, path, jsonOf(object{"Key": c.gossipKey}))
		c.observe(time.Second)
	}
	for key := range old {
		h.demand("DELETE", path, jsonOf(object{"Key": key}))
	}
	for _, p := range parsed[[]pool](h.demand("GET", path, "")) {
		if !maps.Equal(p.Keys, map[string]int{c.gossipKey: p.NumNodes}) {
			broken("all agents take a new gossip key", "%s lists %+v", h.Label, p)
		}
	}
	for _, other := range c.hosts {
		other.backup = nil
		c.writeConfig(other)
	}
	c.disturbed()
	return true
}

type snapshot struct {
	file  string
	model model.Snapshot
	// outdated is set once the CA or the enrolled hosts have changed. It still restores, but founds no cluster.
	outdated bool
}

func (c *cluster) save(s plan.Step) bool {
	h := c.homeAgent(s.At)
	if h == nil || !c.world.Calm() || !c.world.Current(h.Label) {
		return false
	}
	r := h.call("GET", "/v1/snapshot", "")
	if r.status != http.StatusOK {
		broken("a snapshot restores", "%s does not save one: %v", h.Label, r)
	}
	c.snapshot = &snapshot{file: r.body, model: c.world.Save()}
	return true
}

func (c *cluster) restore(s plan.Step) bool {
	h := c.homeAgent(s.At)
	if h == nil || !c.audited || c.snapshot == nil {
		return false
	}
	c.stopWorkload()
	if r := h.call("PUT", "/v1/snapshot", c.snapshot.file); r.status != http.StatusOK {
		broken("a snapshot restores", "%s: %v", h.Label, r)
	}
	c.world.Restored(c.snapshot.model)
	c.startWorkload()
	c.disturbed()
	return true
}

// backup is a copy of a data directory.
type backup struct {
	dir   string
	saved saved
}

func (c *cluster) backUp(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil || !c.audited {
		return false
	}
	c.stopAgent(h, "stop")
	h.backup = &backup{fmt.Sprint(h.dataDir(), "-backup"), h.saved.clone()}
	copyDir(h.dataDir(), h.backup.dir)
	c.startAgent(h)
	return true
}

// canLoseData reports whether the other servers have everything that a host has.
func (c *cluster) canLoseData(h *host) bool {
	return h != nil && c.audited && (!h.Server || h.homeServer() && len(c.named("servers")) >= 3)
}

func (c *cluster) putBack(s plan.Step) bool {
	h := c.answering(s.At)
	if !c.canLoseData(h) || h.backup == nil {
		return false
	}
	c.stopAgent(h, "kill")
	h.lives++
	copyDir(h.backup.dir, h.dataDir())
	h.saved = h.backup.saved.clone()
	for id := range h.saved.maintenance {
		if _, exists := h.instances()[id]; !exists && id != "" {
			delete(h.saved.maintenance, id)
		}
	}
	c.world.Forgotten(h.Label)
	c.startAgent(h)
	if h.Server {
		c.observe(model.StartTime) // losing another server before it has caught up can lose writes; see consensus/DESIGN.md
	}
	return true
}

func (c *cluster) wipe(s plan.Step) bool {
	h := c.answering(s.At)
	if !c.canLoseData(h) {
		return false
	}
	c.loseData(h)
	if c.enroll(h); h.powered {
		c.world.ServicesRun(h.Label)
	}
	return true
}

// loseData cuts the power of a host and empties its data directory.
func (c *cluster) loseData(h *host) {
	c.votersKnown = c.votersKnown && !h.Server
	c.stopAgent(h, "power-cut")
	h.lives++
	h.saved, h.backup = saved{}.clone(), nil
	c.world.Forgotten(h.Label)
	c.writeConfig(h)
}

func (c *cluster) recover(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil || !h.homeServer() || !c.votersKnown || !c.world.Current(h.Label) || c.Enrolled && !c.audited {
		return false
	}
	for _, lost := range c.named("servers") {
		if lost != h {
			c.loseData(lost)
		}
	}
	c.stopAgent(h, "stop")
	c.stopWorkload()
	id, err := os.ReadFile(filepath.Join(h.dataDir(), "node-id"))
	must(err)
	peers := []object{{"id": strings.Fields(string(id))[0], "address": h.Address + ":8300"}}
	must(os.WriteFile(filepath.Join(h.dataDir(), "raft", "peers.json"), []byte(jsonOf(peers)), 0o600))
	h.backup = nil
	c.world.Recovered()
	c.forgetPast()
	c.startAgent(h)
	c.startWorkload()
	// Empty servers that do not meet it would start a new cluster. So it must be at work before they return.
	c.observe(model.StartTime)
	c.enrollServers()
	return true
}

func (c *cluster) addServer(plan.Step) bool {
	n := c.nextServer()
	if !c.audited || n > maxServers {
		return false
	}
	c.votersKnown = false
	c.join(c.addHost("s", n))
	return true
}

// outlast cuts the power of one server for longer than autopilot waits. Then a second one dies, and the first returns.
func (c *cluster) outlast(s plan.Step) bool {
	first := c.answering(s.At)
	if first == nil || !first.homeServer() || !c.audited || !c.votersKnown || len(c.named("servers")) < 3 {
		return false
	}
	others := slices.DeleteFunc(c.named("servers"), func(h *host) bool { return h == first })
	c.stop(plan.Step{Do: "power-cut", At: first.Label})
	c.observe(30 * time.Second)
	if r := others[0].call("GET", "/v1/operator/autopilot/health", ""); r.status != http.StatusTooManyRequests {
		broken("a dead server keeps its seat", "the health without %s is %v", first.Label, r)
	}
	c.stop(plan.Step{Do: "power-cut", At: others[1].Label})
	c.start(plan.Step{At: first.Label})
	c.await("a dead server keeps its seat", formTime, func() error {
		if r := others[0].call("GET", "/v1/catalog/nodes?consistent", ""); r.status != http.StatusOK {
			return fmt.Errorf("a majority runs, but has no leader: %v", r)
		}
		return nil
	})
	return true
}

// retire removes a server for good, once another has joined. Among an odd number of servers, the operator removes a dead one.
func (c *cluster) retire(s plan.Step) bool {
	h, servers := c.answering(s.At), len(c.named("servers"))
	if h == nil || !h.homeServer() || !c.audited || servers <= c.Servers || s.Off && servers < 3 {
		return false
	}
	if s.Off {
		c.stopAgent(h, "power-cut")
		c.world.Forgotten(h.Label)
	} else {
		c.leaveAndStop(h)
		h.machine.PowerOff()
	}
	c.hosts = slices.DeleteFunc(c.hosts, func(other *host) bool { return other == h })
	c.disturbed()
	if s.Off && servers%2 == 1 {
		if r := c.named("servers")[0].call("PUT", "/v1/agent/force-leave/"+h.Node, ""); r.status != http.StatusOK {
			broken("an operator can remove a dead server", "%s: %v", h.Label, r)
		}
	}
	return c.heal(s)
}
