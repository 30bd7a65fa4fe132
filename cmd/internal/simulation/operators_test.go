package simulation

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
)

// The steps here follow operations.md and recovery.md. Most need a cluster that has just passed an audit, as the manual does.

func (c *cluster) transfer(s step) bool {
	h := c.homeAgent(s.At)
	if h == nil {
		return false
	}
	c.disturbed()
	c.log.note("%v", h.call("POST", "/v1/operator/raft/transfer-leader", ""))
	c.world.Election()
	return true
}

func (c *cluster) leave(s step) bool {
	h := c.homeAgent(s.At)
	if h == nil || h.Server {
		return false
	}
	c.leaveAndStop(h)
	return true
}

func (c *cluster) leaveAndStop(h *host) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := h.agent.Leave(ctx); err != nil && c.audited {
		broken("an agent can leave a healthy cluster", "%s: %v", h.Name, err)
	}
	c.stopAgent(h, "stop")
	c.world.Forgotten(h.Name)
}

type snapshot struct {
	file  string
	model model.Snapshot
}

func (c *cluster) save(s step) bool {
	h := c.homeAgent(s.At)
	if h == nil || !c.world.Calm() || !c.world.Current(h.Name) {
		return false
	}
	r := h.call("GET", "/v1/snapshot", "")
	if r.status != http.StatusOK {
		broken("a snapshot restores", "%s does not save one: %v", h.Name, r)
	}
	c.snapshot = &snapshot{r.body, c.world.Save()}
	return true
}

func (c *cluster) restore(s step) bool {
	h := c.homeAgent(s.At)
	if h == nil || !c.audited || c.snapshot == nil {
		return false
	}
	c.stopHistory()
	if r := h.call("PUT", "/v1/snapshot", c.snapshot.file); r.status != http.StatusOK {
		broken("a snapshot restores", "%s: %v", h.Name, r)
	}
	c.world.Restored(c.snapshot.model)
	c.startHistory()
	c.disturbed()
	return true
}

// backup is a copy of a data directory.
type backup struct {
	dir   string
	saved saved
}

func (c *cluster) backUp(s step) bool {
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

func (c *cluster) putBack(s step) bool {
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
	c.world.Forgotten(h.Name)
	c.startAgent(h)
	if h.Server {
		c.observe(model.StartTime) // losing another server before it has caught up can lose writes; see consensus/DESIGN.md
	}
	return true
}

func (c *cluster) wipe(s step) bool {
	h := c.answering(s.At)
	if !c.canLoseData(h) {
		return false
	}
	c.loseData(h)
	return true
}

// loseData cuts the power of a host and empties its data directory.
func (c *cluster) loseData(h *host) {
	c.votersKnown = c.votersKnown && !h.Server
	c.stopAgent(h, "power-cut")
	h.lives++
	h.saved, h.backup = saved{}.clone(), nil
	c.world.Forgotten(h.Name)
	c.writeConfig(h)
}

func (c *cluster) recover(s step) bool {
	h := c.answering(s.At)
	if h == nil || !h.homeServer() || !c.votersKnown || !c.world.Current(h.Name) {
		return false
	}
	for _, lost := range c.named("servers") {
		if lost != h {
			c.loseData(lost)
		}
	}
	c.stopAgent(h, "stop")
	c.stopHistory()
	id, err := os.ReadFile(filepath.Join(h.dataDir(), "node-id"))
	must(err)
	peers := []object{{"id": strings.Fields(string(id))[0], "address": h.Address + ":8300"}}
	must(os.WriteFile(filepath.Join(h.dataDir(), "raft", "peers.json"), []byte(jsonOf(peers)), 0o600))
	h.backup = nil
	c.world.Recovered()
	c.startAgent(h)
	c.startHistory()
	// Empty servers that do not meet it would start a new cluster. So it must be at work before they return.
	c.observe(model.StartTime)
	return true
}

func (c *cluster) addServer(step) bool {
	n := c.Servers + 1
	for c.everAdded(n) {
		n++
	}
	if !c.audited || n > maxServers {
		return false
	}
	c.votersKnown = false
	c.startAgent(c.addHost("s", n))
	return true
}

// outlast cuts the power of one server for longer than autopilot waits. Then a second one dies, and the first returns.
func (c *cluster) outlast(s step) bool {
	first := c.answering(s.At)
	if first == nil || !first.homeServer() || !c.audited || !c.votersKnown || len(c.named("servers")) < 3 {
		return false
	}
	others := slices.DeleteFunc(c.named("servers"), func(h *host) bool { return h == first })
	c.stop(step{Do: "power-cut", At: first.Name})
	c.observe(30 * time.Second)
	if r := others[0].call("GET", "/v1/operator/autopilot/health", ""); r.status != http.StatusTooManyRequests {
		broken("a dead server keeps its seat", "the health without %s is %v", first.Name, r)
	}
	c.stop(step{Do: "power-cut", At: others[1].Name})
	c.start(step{At: first.Name})
	c.await("a dead server keeps its seat", formTime, func() error {
		if r := others[0].call("GET", "/v1/catalog/nodes?consistent", ""); r.status != http.StatusOK {
			return fmt.Errorf("a majority runs, but has no leader: %v", r)
		}
		return nil
	})
	return true
}

// retire removes a server for good, once another has joined. A dead one needs a command only among an odd number of servers.
func (c *cluster) retire(s step) bool {
	h, servers := c.answering(s.At), len(c.named("servers"))
	if h == nil || !h.homeServer() || !c.audited || servers <= c.Servers || s.Off && servers < 3 {
		return false
	}
	if s.Off {
		c.stopAgent(h, "power-cut")
		c.world.Forgotten(h.Name)
	} else {
		c.leaveAndStop(h)
		h.machine.PowerOff()
	}
	c.hosts = slices.DeleteFunc(c.hosts, func(other *host) bool { return other == h })
	c.disturbed()
	if s.Off && servers%2 == 1 {
		if r := c.named("servers")[0].call("PUT", "/v1/agent/force-leave/"+h.Name, ""); r.status != http.StatusOK {
			broken("an operator can remove a dead server", "%s: %v", h.Name, r)
		}
	}
	return c.heal(s)
}
